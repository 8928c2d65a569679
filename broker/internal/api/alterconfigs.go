package api

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/controller"
)

// AlterConfigs (key 33), versions 0 to 2.
//
// What is given are all of a topic's overrides from now on: others are reset.
// Nothing can be set for other resources: see fixedConfigs. Any node answers.
func init() {
	register(kmsg.NewPtrAlterConfigsRequest, 0, 2, "Sets all overrides of a topic; those that are not named are reset.", needs{cluster: toAlterConfigs, topic: toAlterConfigs}, later((*API).alterConfigs))
}

func (a *API) alterConfigs(ctx context.Context, req *Request, body *kmsg.AlterConfigsRequest) kmsg.Response {
	resp := body.ResponseKind().(*kmsg.AlterConfigsResponse)
	find := a.finder(ctx, req, errUnheard)
	times := map[configResource]int{}
	for _, r := range body.Resources {
		times[configResource{r.ResourceType, r.ResourceName}]++
	}
	for _, r := range body.Resources {
		resource := configResource{r.ResourceType, r.ResourceName}
		set, err := replacing(r.Configs)
		barred := a.mayConfigure(req, resource)
		switch {
		case barred != nil:
			err = barred
		case times[resource] > 1:
			err = errResourceTwice
		case err == nil && r.ResourceType == kmsg.ConfigResourceTypeTopic:
			err = a.replaceOverrides(ctx, find, r.ResourceName, set, body.ValidateOnly)
		case err == nil:
			err = a.fixedConfigs(req, resource, set)
		}
		rr := kmsg.NewAlterConfigsResponseResource()
		rr.ResourceType, rr.ResourceName = r.ResourceType, r.ResourceName
		rr.ErrorCode, rr.ErrorMessage = a.code(req, err), message(err)
		resp.Resources = append(resp.Resources, rr)
	}
	return resp
}

// configResource names what has configs.
type configResource struct {
	kind kmsg.ConfigResourceType
	name string
}

var errResourceTwice = fmt.Errorf("a resource is given twice; name each once: %w", kerr.InvalidRequest)

// replacing returns the configs that an AlterConfigs gives a resource.
func replacing(configs []kmsg.AlterConfigsRequestResourceConfig) (map[string]*string, error) {
	set := map[string]*string{}
	for _, c := range configs {
		if _, twice := set[c.Name]; twice {
			return nil, errConfigTwice(c.Name)
		}
		if c.Value == nil {
			return nil, errNoValue(c.Name)
		}
		set[c.Name] = c.Value
	}
	return set, nil
}

func errConfigTwice(name string) error {
	return fmt.Errorf("config %q is given twice: %w", name, kerr.InvalidRequest)
}

func errNoValue(name string) error {
	return fmt.Errorf("config %q is given without a value: %w", name, kerr.InvalidRequest)
}

func (a *API) replaceOverrides(ctx context.Context, find *topicFinder, topic string, set map[string]*string, validateOnly bool) error {
	t, err := find.look(topic)
	if err != nil {
		return err
	}
	for name := range t.Configs {
		if _, given := set[name]; !given {
			set[name] = nil
		}
	}
	return a.alterTopic(ctx, t, set, true, validateOnly)
}

// alterTopic sets overrides and resets those whose value is nil; with replace it also resets
// those that this node has yet to hear of.
func (a *API) alterTopic(ctx context.Context, t *controller.Topic, changes map[string]*string, replace, validateOnly bool) error {
	parsed, err := parseConfigs(changes, t.Configs)
	if err == nil {
		err = a.checkAppendTime(parsed)
	}
	if err != nil || validateOnly || len(parsed) == 0 && !replace {
		return err
	}
	return a.cluster.AlterConfigs(ctx, t.Name, parsed, replace)
}

// loggersFixed says how to change what a broker logs.
const loggersFixed = "brokers take what they log from --log when they start"

// fixedConfigs answers changes of a resource that is no topic. Nothing is ever set there, so a
// reset changes nothing, whatever the config is called. Kafka's tools rely on it:
// kafka-reassign-partitions resets the brokers' throttles when it has finished.
func (a *API) fixedConfigs(req *Request, r configResource, changes map[string]*string) error {
	var why string
	switch r.kind {
	case kmsg.ConfigResourceTypeBroker:
		if r.name != "" && !a.speaksFor(req, r.name) {
			return fmt.Errorf("this is broker %d, and knows nothing of the configs of broker %q: %w", a.Config.NodeID, r.name, kerr.InvalidRequest)
		}
		why = "brokers take theirs from flags or the environment when they start"
	case kmsg.ConfigResourceTypeBrokerLogger:
		why = loggersFixed
	case kmsg.ConfigResourceTypeClientMetrics:
		why = "clients' metrics are not collected"
	case kmsg.ConfigResourceTypeGroupConfig:
		why = "groups have none"
	default:
		return fmt.Errorf("resources of type %d have no configs here: %w", r.kind, kerr.InvalidRequest)
	}
	if r.name == "" && r.kind != kmsg.ConfigResourceTypeBroker {
		return fmt.Errorf("a %v needs a name: %w", r.kind, kerr.InvalidRequest)
	}
	for name, value := range changes {
		if value != nil {
			return fmt.Errorf("config %q cannot be changed, only topics' can: %s: %w", name, why, kerr.InvalidRequest)
		}
	}
	return nil
}
