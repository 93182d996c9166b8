package kernel

import (
	"fmt"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// Optional kernel features that networks may need.
const (
	FeatureBridge    Feature = Feature(netstate.Bridge)
	FeatureVeth      Feature = Feature(netstate.Veth)
	FeatureMacvlan   Feature = Feature(netstate.Macvlan)
	FeatureIPvlan    Feature = Feature(netstate.IPvlan)
	FeatureIPvlanL3S Feature = "ipvlan in mode l3s"
	FeatureVLAN      Feature = Feature(netstate.VLAN)
	FeatureDummy     Feature = Feature(netstate.Dummy)
	FeatureVXLAN     Feature = Feature(netstate.VXLAN)
	FeatureIFB       Feature = Feature(netstate.IFB)
	FeatureWireGuard Feature = Feature(netstate.WireGuard)
	FeatureESP       Feature = "esp"
	FeatureTBF       Feature = "tbf"
	FeatureIngress   Feature = "ingress"
	FeatureU32       Feature = "u32"
	FeatureMirred    Feature = "mirred"
)

// KnownFeatures returns the list of all features, with Present unset.
func KnownFeatures() []FeatureStatus {
	row := func(feature Feature, purpose, since, config, module string) FeatureStatus {
		return FeatureStatus{Feature: feature, Purpose: purpose, Since: since, Config: config, Module: module}
	}
	return []FeatureStatus{
		row(FeatureBridge, "bridge networks", "2.6", "CONFIG_BRIDGE", "bridge"),
		row(FeatureVeth, "bridge networks", "2.6.24", "CONFIG_VETH", "veth"),
		row(FeatureMacvlan, "macvlan networks", "2.6.38", "CONFIG_MACVLAN", "macvlan"),
		row(FeatureIPvlan, "ipvlan networks", "3.19", "CONFIG_IPVLAN", "ipvlan"),
		row(FeatureIPvlanL3S, "ipvlan networks in mode l3s", "4.9", "CONFIG_IPVLAN_L3S", "ipvlan"),
		row(FeatureVLAN, "parents such as eth0.10", "2.6", "CONFIG_VLAN_8021Q", "8021q"),
		row(FeatureDummy, "macvlan and ipvlan networks without a parent", "2.6", "CONFIG_DUMMY", "dummy"),
		row(FeatureVXLAN, "overlay networks", "3.7", "CONFIG_VXLAN", "vxlan"),
		row(FeatureWireGuard, "encrypted overlay networks", "5.6", "CONFIG_WIREGUARD", "wireguard"),
		row(FeatureESP, "encrypted overlay networks of a swarm", "5.0", "CONFIG_INET_ESP and CONFIG_CRYPTO_GCM", "esp4"),
		row(FeatureTBF, "bandwidth limits", "2.6", "CONFIG_NET_SCH_TBF", "sch_tbf"),
		row(FeatureIFB, "ingress limits of macvlan and ipvlan endpoints", "2.6.16", "CONFIG_IFB", "ifb"),
		row(FeatureIngress, "ingress limits of macvlan and ipvlan endpoints", "2.6", "CONFIG_NET_SCH_INGRESS", "sch_ingress"),
		row(FeatureU32, "ingress limits of macvlan and ipvlan endpoints", "2.6", "CONFIG_NET_CLS_U32", "cls_u32"),
		row(FeatureMirred, "ingress limits of macvlan and ipvlan endpoints", "2.6", "CONFIG_NET_ACT_MIRRED", "act_mirred"),
	}
}

// Absent returns the Unsupported error for a feature that the kernel does not have, such
// as "ipvlan: this kernel has no ipvlan (CONFIG_IPVLAN, module ipvlan)".
func Absent(feature Feature) error {
	return cnm.E(string(feature), cnm.Unsupported, choiceError{noFeature(feature)})
}

func noFeature(feature Feature) error {
	for _, f := range KnownFeatures() {
		if f.Feature == feature {
			return fmt.Errorf("this kernel has no %s (%s, module %s)", feature, f.Config, f.Module)
		}
	}
	return fmt.Errorf("this kernel has no %s", feature)
}

// RequireOf checks that the given features are present, according to the statuses in the "list" parameter. It returns
// an Unsupported error for the first feature that is absent.
func RequireOf(list []FeatureStatus, features ...Feature) error {
	for _, wanted := range features {
		for _, f := range list {
			if f.Feature == wanted && !f.Present {
				return Absent(wanted)
			}
		}
	}
	return nil
}
