package api

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/controller"
)

// DescribeConfigs (key 32), versions 1 to 4.
//
// Topics have all of Kafka's settings by name (configs.go); of a node those are
// shown that mean something here. A node knows its own settings only: on the
// local-read listener the node that is asked for answers by way of this one.
// Broker "" stands for settings of the whole cluster, of which there are none; nor have
// groups or clients' metrics any.
//
// Version 1 brings sources and synonyms, 3 types and documentation. The answer has some kilobytes for
// each topic, so a request may name 100,000 resources and settings.
func init() {
	register(kmsg.NewPtrDescribeConfigsRequest, 1, 4, "Shows the settings of topics and nodes.", needs{cluster: toDescribeConfigs, topic: toDescribeConfigs, group: toDescribeConfigs}, later((*API).describeConfigs), naming(100_000))
}

func (a *API) describeConfigs(ctx context.Context, req *Request, body *kmsg.DescribeConfigsRequest) kmsg.Response {
	resp := body.ResponseKind().(*kmsg.DescribeConfigsResponse)
	find := a.finder(ctx, req, errUnheard)
	for _, r := range distinct(body.Resources, func(r kmsg.DescribeConfigsRequestResource) configResource {
		return configResource{r.ResourceType, r.ResourceName}
	}) {
		resp.Resources = append(resp.Resources, a.describeResource(ctx, find, req, body, r))
	}
	return resp
}

func (a *API) describeResource(ctx context.Context, find *topicFinder, req *Request, body *kmsg.DescribeConfigsRequest, r kmsg.DescribeConfigsRequestResource) kmsg.DescribeConfigsResponseResource {
	rr := kmsg.NewDescribeConfigsResponseResource()
	rr.ResourceType, rr.ResourceName = r.ResourceType, r.ResourceName
	err := a.mayConfigure(req, configResource{r.ResourceType, r.ResourceName})
	if err != nil {
		rr.ErrorCode, rr.ErrorMessage = a.code(req, err), message(err)
		return rr
	}
	switch r.ResourceType {
	case kmsg.ConfigResourceTypeTopic:
		rr.Configs, err = a.describeTopicConfigs(find, r.ResourceName)
	case kmsg.ConfigResourceTypeBroker:
		if answer := a.otherBrokersConfigs(ctx, req, body, r); answer != nil {
			return *answer
		}
		rr.Configs, err = a.describeBrokerConfigs(r.ResourceName)
	case kmsg.ConfigResourceTypeGroupConfig, kmsg.ConfigResourceTypeClientMetrics:
	case kmsg.ConfigResourceTypeBrokerLogger:
		err = fmt.Errorf("%s: %w", loggersFixed, kerr.InvalidRequest)
	default:
		err = fmt.Errorf("resources of type %d have no configs here: %w", r.ResourceType, kerr.InvalidRequest)
	}
	rr.ErrorCode, rr.ErrorMessage = a.code(req, err), message(err)
	rr.Configs = slices.DeleteFunc(rr.Configs, func(c kmsg.DescribeConfigsResponseResourceConfig) bool {
		return len(r.ConfigNames) > 0 && !slices.Contains(r.ConfigNames, c.Name) // none: all, as with Kafka
	})
	for i := range rr.Configs {
		if !body.IncludeSynonyms {
			rr.Configs[i].ConfigSynonyms = nil
		}
		if !body.IncludeDocumentation {
			rr.Configs[i].Documentation = nil
		}
	}
	return rr
}

func (a *API) describeTopicConfigs(find *topicFinder, name string) ([]kmsg.DescribeConfigsResponseResourceConfig, error) {
	_ = find.renew() // what has just been changed by way of another node is shown; look returns the error where that matters
	t, err := find.look(name)
	if err != nil {
		return nil, err
	}
	var all []kmsg.DescribeConfigsResponseResourceConfig
	for _, known := range topicConfigs {
		c := kmsg.NewDescribeConfigsResponseResourceConfig()
		value, source := known.value(a.Config, t)
		c.Name, c.Value, c.Source, c.ConfigType, c.Documentation = known.name, &value, source, known.kind, kmsg.StringPtr(known.doc)
		if source == kmsg.ConfigSourceDynamicTopicConfig {
			c.ConfigSynonyms = append(c.ConfigSynonyms, configSynonym(known.name, value, source))
		}
		if earlier, ok := known.earlier(t); ok {
			c.ConfigSynonyms = append(c.ConfigSynonyms, configSynonym(known.name, earlier, kmsg.ConfigSourceDefaultConfig))
		} else {
			c.ConfigSynonyms = append(c.ConfigSynonyms, configSynonyms(cmp.Or(known.broker, known.name), known.initial(a.Config), known.initial(untold(a.Config)))...)
		}
		all = append(all, c)
	}
	return all, nil
}

// configSynonyms is where a node has a setting from: what it is told, and what it would do
// otherwise.
func configSynonyms(name, value, initial string) []kmsg.DescribeConfigsResponseResourceConfigConfigSynonym {
	all := []kmsg.DescribeConfigsResponseResourceConfigConfigSynonym{configSynonym(name, initial, kmsg.ConfigSourceDefaultConfig)}
	if value != initial {
		all = slices.Insert(all, 0, configSynonym(name, value, kmsg.ConfigSourceStaticBrokerConfig))
	}
	return all
}

func configSynonym(name, value string, source kmsg.ConfigSource) kmsg.DescribeConfigsResponseResourceConfigConfigSynonym {
	s := kmsg.NewDescribeConfigsResponseResourceConfigConfigSynonym()
	s.Name, s.Value, s.Source = name, &value, source
	return s
}

// speaksFor reports whether this node answers for a broker: itself and, on the local-read
// listener, where clients know no other node, all that there are.
func (a *API) speaksFor(req *Request, broker string) bool {
	return broker == integer(a.Config.NodeID) ||
		req.Listener == Local && slices.ContainsFunc(a.cluster.Brokers(), func(b controller.Broker) bool { return broker == integer(b.ID) })
}

// otherBrokersConfigs has another node answer, on the local-read listener; nil
// when that is not called for or not possible.
func (a *API) otherBrokersConfigs(ctx context.Context, req *Request, body *kmsg.DescribeConfigsRequest, r kmsg.DescribeConfigsRequestResource) *kmsg.DescribeConfigsResponseResource {
	id, err := strconv.ParseInt(r.ResourceName, 10, 32)
	if req.Listener != Local || err != nil || int32(id) == a.Config.NodeID || !a.aliveBroker(int32(id)) {
		return nil
	}
	alone := *body
	alone.Resources = []kmsg.DescribeConfigsRequestResource{r}
	answer, err := a.forwardTo(ctx, int32(id), req, &alone)
	if resp, ok := answer.(*kmsg.DescribeConfigsResponse); ok && err == nil && len(resp.Resources) == 1 {
		return &resp.Resources[0]
	}
	return nil
}

func (a *API) describeBrokerConfigs(name string) ([]kmsg.DescribeConfigsResponseResourceConfig, error) {
	switch {
	case name == "":
		return nil, nil
	case name != integer(a.Config.NodeID):
		return nil, fmt.Errorf("this is broker %d, and knows nothing of the configs of broker %q: %w", a.Config.NodeID, name, kerr.InvalidRequest)
	}
	var all []kmsg.DescribeConfigsResponseResourceConfig
	for _, known := range brokerConfigs {
		c := kmsg.NewDescribeConfigsResponseResourceConfig()
		value, initial := known.value(a.Config), known.value(untold(a.Config))
		c.Name, c.Value, c.ConfigType, c.Documentation = known.name, &value, known.kind, kmsg.StringPtr(known.doc)
		c.ReadOnly, c.Source = true, sourceOf(value, initial)
		c.ConfigSynonyms = configSynonyms(known.name, value, initial)
		all = append(all, c)
	}
	return all, nil
}
