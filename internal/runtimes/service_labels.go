package runtimes

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
)

// Container labels that declare a service.
const (
	labelService = cnm.LabelService
	// labelPublish lists the service's published ports, separated by commas, in the syntax of --publish-service.
	labelPublish = labelService + ".publish"
	// labelPublishLocal keeps the ports of labelPublish on the container's own host, if its value is "true".
	labelPublishLocal = labelService + ".publish-local"
	// labelFloating is the container label that enables floating addresses. If its value is "true", the host addresses
	// listed in labelPublish can move between hosts.
	labelFloating = labelService + ".floating"
	// labelEndpointMode makes the service's name resolve to its backends instead of its VIP, if its value is "dnsrr".
	labelEndpointMode = labelService + ".endpoint-mode"

	// The others are named after the flags of "dnet service create".
	labelCheck       = labelService + ".check"
	labelPreferLocal = labelService + ".prefer-local"
	labelAffinity    = labelService + ".session-affinity"
)

// serviceLabel says how a label's value is read. Exactly one of the functions is set.
type serviceLabel struct {
	key string
	// backend stores a setting of the container's own endpoints.
	backend func(s *service, text string) error
	// option stores an option of the whole service.
	option func(o *cnm.ServiceOptions, text string) error
}

// serviceLabels returns all service labels, in the order in which they are read.
func serviceLabels() []serviceLabel {
	return []serviceLabel{
		{key: labelService, backend: func(s *service, text string) error {
			s.name = text
			return cnm.CheckHostName(text)
		}},
		{key: labelPublish, backend: readPorts},
		{key: labelFloating, backend: func(s *service, text string) error {
			floating, err := parseBool(text)
			if err == nil {
				s.ports, err = cnm.Float(s.ports, floating)
			}
			return err
		}},
		{key: labelPublishLocal, backend: func(s *service, text string) (err error) {
			if s.local, err = parseBool(text); s.local && len(cnm.FloatingAddresses(s.ports)) > 0 {
				return errors.New("a floating address moves between hosts; omit this label or " + labelFloating)
			}
			return err
		}},
		{key: labelEndpointMode, backend: readEndpointMode},
		{key: labelCheck, option: readCheck},
		{key: labelPreferLocal, option: func(o *cnm.ServiceOptions, text string) (err error) {
			o.PreferLocal, err = parseBool(text)
			return err
		}},
		{key: labelAffinity, option: func(o *cnm.ServiceOptions, text string) (err error) {
			o.Affinity, err = cnm.ParseAffinity(text)
			return err
		}},
	}
}

func serviceLabelKeys() (keys []string) {
	for _, l := range serviceLabels() {
		keys = append(keys, l.key)
	}
	return keys
}

func isServiceLabel(key string) bool {
	return key == labelService || strings.HasPrefix(key, labelService+".")
}

func readPorts(s *service, list string) error {
	for text := range strings.SplitSeq(list, ",") {
		ports, err := engine.ParsePort(strings.TrimSpace(text))
		if err != nil {
			return err
		}
		s.ports = append(s.ports, ports...)
	}
	return nil
}

func readEndpointMode(s *service, text string) error {
	if text != "vip" && text != "dnsrr" {
		return errors.New("want vip or dnsrr")
	}
	s.dnsrr = text == "dnsrr"
	return nil
}

// readCheck rejects health checks that run a program: a container label must not make the daemon execute anything on the
// host.
func readCheck(o *cnm.ServiceOptions, text string) error {
	if check, err := cnm.ParseHealthCheck(text); err != nil || check.Protocol == cnm.CheckExec {
		return errors.New("want " + cnm.NetworkCheckSyntax)
	}
	o.HealthCheck = text
	return nil
}

func parseBool(text string) (bool, error) {
	value, err := strconv.ParseBool(text)
	if err != nil {
		return false, errors.New("want true or false")
	}
	return value, nil
}

// parseService parses a container's service labels. It rejects service labels inherited from the image, because
// otherwise an image could open ports on every host.
func parseService(labels map[string]string, fromImage []string) (service, error) {
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		if known := serviceLabelKeys(); !slices.Contains(known, key) {
			return service{}, fmt.Errorf("label %q is unknown; want one of %s", key, strings.Join(known, ", "))
		}
		if slices.Contains(fromImage, key) {
			return service{}, fmt.Errorf("label %q comes from the image; set it on the container only", key)
		}
	}
	out := service{options: make(map[string]string)}
	for _, l := range serviceLabels() {
		var err error
		switch text, given := labels[l.key]; {
		case !given && l.key != labelService: // that one is required
		case l.backend != nil:
			err = l.backend(&out, text)
		default:
			out.options[l.key] = text
			err = l.option(new(cnm.ServiceOptions), text)
		}
		if err != nil {
			return service{}, fmt.Errorf("label %q is %q: %w", l.key, labels[l.key], err)
		}
	}
	return out, nil
}

// over returns o, with each option that a label sets replaced by the label's value.
func (s service) over(o cnm.ServiceOptions) cnm.ServiceOptions {
	for _, l := range serviceLabels() {
		if text, given := s.options[l.key]; given {
			_ = l.option(&o, text) // parseService has accepted the value
		}
	}
	return o
}
