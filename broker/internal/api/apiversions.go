package api

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ApiVersions (key 18), versions 0 to 4.
//
// The answer is the registry. A client may speak a newer version than 4, and cannot know before it
// has asked. Such a request is answered in version 0, with UNSUPPORTED_VERSION and the range of
// this API alone. Then the client asks again (KIP-511). The header of the response is the old one
// in all versions.
//
// Version 3 is flexible, and brings the client's software name and version;
// version 4 changes nothing for brokers without features of minimum version 0.
func init() {
	register(kmsg.NewPtrApiVersionsRequest, 0, 4, "Tells clients what is in this table.", anybody, later((*API).apiVersions), refuseWith((*API).refuseApiVersions))
}

// transactionVersion is the feature by which clients learn that each transaction has a producer epoch of its own (KIP-890).
const transactionVersion = "transaction.version"

func (a *API) apiVersions(_ context.Context, _ *Request, body *kmsg.ApiVersionsRequest) kmsg.Response {
	resp := body.ResponseKind().(*kmsg.ApiVersionsResponse)
	for _, key := range slices.Sorted(maps.Keys(registry)) {
		resp.ApiKeys = append(resp.ApiKeys, versionRange(key))
	}
	if a.transactional() == nil {
		resp.SupportedFeatures = []kmsg.ApiVersionsResponseSupportedFeature{{Name: transactionVersion, MaxVersion: 2}}
		resp.FinalizedFeaturesEpoch = 1
		resp.FinalizedFeatures = []kmsg.ApiVersionsResponseFinalizedFeature{{Name: transactionVersion, MaxVersionLevel: 2, MinVersionLevel: 2}}
	}
	return resp
}

func (a *API) refuseApiVersions(req *Request) kmsg.Response {
	resp := kmsg.NewPtrApiVersionsResponse()
	resp.ErrorCode = a.code(req, kerr.UnsupportedVersion)
	resp.ApiKeys = append(resp.ApiKeys, versionRange(req.Key))
	return resp
}

func versionRange(key int16) kmsg.ApiVersionsResponseApiKey {
	r := kmsg.NewApiVersionsResponseApiKey()
	r.ApiKey, r.MinVersion, r.MaxVersion = key, registry[key].advertised, registry[key].max
	return r
}
