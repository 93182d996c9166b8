package planner

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveytest"
)

// keyClasses sorts the keys of one of the loader's types. Each field is a list of words.
type keyClasses struct {
	// handled keys are read by the plan, the override or the gate. That includes keys that only cause a warning.
	handled string
	// harmless keys mean the same on each host, and are left to Compose.
	harmless string
	// refused keys stop a command, in TestRefusedKeys or in the loader's schema. The keys below them are not listed.
	refused string
}

// classifiedKeys has the keys of the Compose format, by the name of their type. When an update of the loader adds one,
// decide what it means for a project on several hosts before you add it here.
var classifiedKeys = map[string]keyClasses{
	"Project": {handled: "name services networks volumes secrets configs", harmless: "models", refused: "jobs"},
	"ServiceConfig": {
		handled: "name profiles deploy restart scale attach container_name provider links " +
			"pre_start post_start pre_stop",
		harmless: "extends external_links",
		refused:  "develop net", // only watch reads develop
	},
	"ContainerSpec": {
		handled: "command configs entrypoint environment env_file image ipc labels label_file logging mac_address " +
			"network_mode networks pid platform pull_policy pull_refresh_after secrets volumes volumes_from",
		harmless: "annotations blkio_config cap_add cap_drop cgroup_parent cgroup cpu_count cpu_percent cpu_period cpu_quota " +
			"cpu_rt_period cpu_rt_runtime cpus cpuset cpu_shares credential_spec device_cgroup_rules devices dns dns_opt " +
			"dns_search domainname extra_hosts group_add gpus hostname init isolation mem_limit mem_reservation " +
			"memswap_limit mem_swappiness models oom_kill_disable oom_score_adj pids_limit privileged read_only runtime " +
			"security_opt shm_size stop_grace_period stop_signal storage_opt sysctls tmpfs ulimits umask use_api_socket " +
			"user userns_mode uts working_dir",
		refused: "log_driver log_opt volume_driver",
	},
	"WorkloadSpec": {handled: "build depends_on expose healthcheck ports", harmless: "stdin_open tty", refused: "dockerfile"},

	"PreStartHook":          {harmless: "per_replica"},
	"ServiceHook":           {harmless: "command user privileged working_dir environment"},
	"ServiceProviderConfig": {harmless: "type options"},
	"ServiceDependency":     {handled: "condition restart required"},
	"ExtendsConfig":         {harmless: "file service"},
	"EnvFile":               {handled: "path required format"},
	"HealthCheckConfig":     {harmless: "test timeout interval retries start_period start_interval disable"},
	"LoggingConfig":         {handled: "driver options"},
	"BuildConfig": { // one host builds, and the image travels
		harmless: "context dockerfile dockerfile_inline entitlements args provenance sbom ssh labels cache_from cache_to " +
			"no_cache no_cache_filter additional_contexts pull extra_hosts isolation network target secrets shm_size tags " +
			"ulimits platforms privileged",
	},
	"SSHKey": {harmless: "id path"},

	"DeployConfig": {
		handled:  "mode replicas labels update_config rollback_config placement endpoint_mode",
		harmless: "resources restart_policy",
	},
	"UpdateConfig":            {handled: "parallelism delay failure_action monitor max_failure_ratio order"},
	"Placement":               {handled: "constraints preferences max_replicas_per_node"},
	"PlacementPreferences":    {handled: "spread"},
	"RestartPolicy":           {harmless: "condition delay max_attempts window"},
	"Resources":               {harmless: "limits reservations"},
	"Resource":                {harmless: "cpus memory pids devices generic_resources"},
	"GenericResource":         {harmless: "discrete_resource_spec"},
	"DiscreteGenericResource": {harmless: "kind value"},
	"DeviceRequest":           {harmless: "capabilities driver count device_ids options"},
	"DeviceMapping":           {harmless: "source target permissions"},
	"BlkioConfig": {
		harmless: "weight weight_device device_read_bps device_read_iops device_write_bps device_write_iops",
	},
	"WeightDevice":         {harmless: "path weight"},
	"ThrottleDevice":       {harmless: "path rate"},
	"UlimitsConfig":        {harmless: "single soft hard"},
	"CredentialSpecConfig": {harmless: "config file registry"},
	"ModelConfig":          {harmless: "name model context_size runtime_flags"},
	"ServiceModelConfig":   {harmless: "endpoint_var model_var"},

	"ServiceNetworkConfig": {
		handled:  "aliases driver_opts ipv4_address ipv6_address",
		harmless: "gw_priority interface_name link_local_ips mac_address priority use_service_name_alias",
	},
	"ServicePortConfig": {handled: "mode host_ip target published protocol", harmless: "name app_protocol"},
	"NetworkConfig": {
		handled:  "name driver driver_opts ipam external internal enable_ipv4 enable_ipv6",
		harmless: "attachable labels",
	},
	"IPAMConfig": {handled: "driver config", harmless: "options"}, // Docker's default driver has no options
	"IPAMPool":   {handled: "subnet gateway ip_range aux_addresses"},

	"ServiceVolumeConfig": {handled: "type source target read_only bind", harmless: "consistency volume tmpfs image"},
	"ServiceVolumeBind":   {handled: "selinux create_host_path", harmless: "propagation recursive"},
	"ServiceVolumeVolume": {harmless: "labels nocopy subpath"},
	"ServiceVolumeTmpfs":  {harmless: "size mode"},
	"ServiceVolumeImage":  {harmless: "subpath"},
	"VolumeConfig":        {handled: "name driver driver_opts external labels"},

	"SecretConfig":           fileObjectKeys,
	"ConfigObjConfig":        fileObjectKeys,
	"ServiceSecretConfig":    fileReferenceKeys,
	"ServiceConfigObjConfig": fileReferenceKeys,
}

var (
	fileObjectKeys = keyClasses{
		handled:  "file environment content",
		harmless: "name external labels driver driver_opts template_driver", // Compose ignores or refuses them itself
	}
	fileReferenceKeys = keyClasses{handled: "source target", harmless: "uid gid mode"}
)

// collectKeys adds the keys of a type, and of the types below it, to keysByType.
func collectKeys(t reflect.Type, keysByType map[string][]string) {
	for slices.Contains([]reflect.Kind{reflect.Pointer, reflect.Slice, reflect.Map}, t.Kind()) {
		t = t.Elem()
	}
	if _, isSeen := keysByType[t.Name()]; isSeen || t.Kind() != reflect.Struct {
		return
	}
	keysByType[t.Name()] = nil

	for field := range t.Fields() {
		key, _, _ := strings.Cut(field.Tag.Get("yaml"), ",")
		if key == "-" || field.Name == "Extensions" || !field.IsExported() {
			continue
		}
		if key == "" && !field.Anonymous {
			key = strings.ToLower(field.Name)
		}

		if key != "" {
			keysByType[t.Name()] = append(keysByType[t.Name()], key)
		}
		if !slices.Contains(strings.Fields(classifiedKeys[t.Name()].refused), key) {
			collectKeys(field.Type, keysByType)
		}
	}
}

func TestEveryKeyIsClassified(t *testing.T) {
	keysByType := map[string][]string{}
	collectKeys(reflect.TypeFor[types.Project](), keysByType)

	for name, keys := range keysByType {
		classes := classifiedKeys[name]
		classified := strings.Fields(classes.handled + " " + classes.harmless + " " + classes.refused)
		if !slices.Equal(slices.Sorted(slices.Values(keys)), slices.Sorted(slices.Values(classified))) {
			t.Errorf("%s: the keys %q are not classified, and %q do not exist; each key needs exactly one class", name,
				lists.Filter(keys, func(key string) bool { return !slices.Contains(classified, key) }),
				lists.Filter(classified, func(key string) bool { return !slices.Contains(keys, key) }))
		}
	}

	for name := range classifiedKeys {
		if _, exists := keysByType[name]; !exists {
			t.Errorf("the loader has no type %s any more", name)
		}
	}
}

func TestRefusedKeys(t *testing.T) {
	const services = "services: {web: {image: x}}\n"
	planUp := func(jobs string) *plan.Plan {
		return Up(surveytest.Place(t, projecttest.Load(t, services+jobs), twoReplicas), surveytest.NewSite().Survey, plan.Request{Services: []string{"web"}})
	}

	const scheduled = `jobs: {backup: {image: x, triggers: {schedule: ["0 3 * * *"]}`
	projecttest.Contains(t, "a schedule", outline(planUp(scheduled+"}}")), `refused: job "backup" has a schedule`, "run --rm backup")
	projecttest.Prints(t, "an inactive schedule", planUp(scheduled+", profiles: [nightly]}}").Err(), "<nil>")

	const manual = "jobs: {migrate: {image: x, triggers: {manual: true}}}"
	projecttest.Prints(t, "a manual job", planUp(manual).Err(), "<nil>")
	err := surveytest.Place(t, projecttest.Load(t, services+manual), twoReplicas).CheckNames("migrate")
	projecttest.Prints(t, "running it", err, `"migrate" is under jobs, which dnet compose does not support; make it a service with a profile`)
}
