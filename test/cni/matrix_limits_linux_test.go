package cni

// How checks fail.
const (
	stillServes  = `: (app|worker) answers`
	noSuchName   = `cannot resolve rabbit: NXDOMAIN`
	noService    = `"shop": not found`
	portIsClosed = `connection refused`
	noFinding    = `doctor's check \S+ does not say`
	isCut        = `the open connection of .*: (EOF|.*connection reset|.*broken pipe)`
)

func dnetLimits() []limit {
	return []limit{
		{reason: "`dnet run` does not use images, so it does not support `HEALTHCHECK`. It also cannot pause a container. Use the service's `--check`.", broken: map[string]string{
			rowImageRights: noFinding, rowHealthcheck: stillServes, rowPause: `"pause" is not a command`,
		}},
		{reason: "`dnet run` refuses service labels. Use `--service` and `--publish-service`.", broken: map[string]string{
			rowServiceLabels: noService, rowPublishLabel: portIsClosed, rowLabelsReported: noFinding,
		}},
	}
}

func dockerLimits() []limit {
	return []limit{
		{reason: "Docker itself forwards its containers' DNS queries for external names, so dnet does not see those queries fail.", broken: map[string]string{
			rowKillSwitch: noFinding,
		}},
		{reason: "[Before Docker 28](docker.md#before-docker-28), Docker resolves an alias itself on the container's own host, so the name does not resolve to the VIP there. `doctor` warns about this. Use the label `dnet.service` instead of an alias.", only: oldVersions, broken: map[string]string{
			rowVIPName: `near resolves caches to`, rowQuiet: `reports \[{runtimes warning container "near": Docker resolves "nears" itself[^{]*$`,
		}},
	}
}

func podmanLimit() limit {
	return limit{
		reason: "podman reports a stop only after the container exits. Run `dnet service disable` before you stop the container, as the [Quadlet units](../guides/compose-quadlet.md) do.",
		broken: map[string]string{rowStop: stillServes},
	}
}

func podmanCNILimits() []limit {
	return []limit{
		podmanLimit(),
		{reason: "Through CNI, podman passes only a container's ID and DNS names. It does not pass the host name, labels or state. `dnet ps`, `doctor` and `flows` identify the container by its ID. Use netavark instead.", broken: map[string]string{
			rowHostName: noSuchName, rowListed: `does not say "web"`, rowServiceLabels: noService, rowPublishLabel: portIsClosed, rowImageRights: noFinding,
			rowHealthcheck: stillServes, rowPause: `i/o timeout`, rowIngressLabels: `: connects`, rowSourceLabels: `i/o timeout`, rowEgressLabels: `: connects`,
		}},
	}
}

// containerdLimits returns the limits that ctr and nerdctl share, and then more.
func containerdLimits(more ...limit) []limit {
	return append([]limit{
		{reason: "dnet does not read service labels from containerd. Use `dnet service create` and the CNI key [`aliases`](cni.md#configuration).", broken: map[string]string{
			rowServiceLabels: noService, rowPublishLabel: portIsClosed,
		}},
		{reason: "`ctr task kill`, `nerdctl kill` and `nerdctl stop` disconnect a container before they send it any signal. containerd does not report signals to dnet. " +
			"Run `dnet service drain` before you stop a container. To send a reload signal, run `kill` on the host, with the PID from `ctr task ls`.", only: currentVersions, broken: map[string]string{
			rowReload: `cache gets no connections`, rowStop: isCut, rowDisabledStop: isCut,
		}},
		{reason: "ctr and nerdctl do not provide a `network disconnect` command.", broken: map[string]string{rowDisconnect: `No help topic for 'network'|unknown subcommand`}},
	}, more...)
}

func ctrLimits() []limit {
	oldKill := limit{
		reason: "ctr 1.6 does not disconnect a container when it sends a signal. Reload signals therefore work, and `dnet service disable` is enough before a stop.",
		only:   oldVersions, broken: map[string]string{rowStop: stillServes},
	}
	return containerdLimits(oldKill, limit{reason: "ctr does not pass the host name to CNI. It does not support `-p` or `HEALTHCHECK`.", broken: map[string]string{
		rowHostName: noSuchName, rowPort: portIsClosed, rowWhyPort: `the port is not published`, rowHealthcheck: stillServes,
	}})
}
