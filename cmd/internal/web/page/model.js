// The answer of /topology (topology.Overview in Go), which is by host, rearranged by network.

/**
 * @typedef {{protocol: string, container_port: number, container_port_end?: number, host_ip?: string, host_port?: number, host_port_end?: number}} Port
 * @typedef {{id: string, name: string, endpoint?: string, interface?: string, addresses: string[], ports: Port[], exposed: string[], policies?: string[]}} Container
 * @typedef {{id: string, name: string, driver: string, shared: boolean, internal: boolean, subnets: string[]}} NetworkFacts
 * @typedef {{id?: string, name: string, address?: string, state: "up" | "down" | "unreachable" | "silent" | "unknown", silent?: string, etcd?: boolean, relay?: string}} HostFacts
 * @typedef {{name: string, endpoint: string, state: string, reason?: string}} Member
 * @typedef {{name: string, network_id: string, addresses: string[], ports: Port[], port_hosts: string[], floating?: Floating[], members: Member[]}} Service
 * @typedef {{address: string, host?: string, host_id?: string, fault?: string, command_error?: string}} Floating
 * @typedef {{for?: Record<string, string>, allow: string[], audit?: boolean}} Egress
 * @typedef {{name: string, network_id: string, to?: Record<string, string>, from: string[], ports?: string[], egress?: Egress, warnings?: string[]}} Policy
 * @typedef {{level: "error" | "warning", title: string, detail: string, command?: string}} Problem
 * @typedef {HostFacts & {networks: (NetworkFacts & {containers: Container[]})[], apart: Container[]}} ListedHost
 * @typedef {{hosts: ListedHost[], services: Service[], policies: Policy[], problems: Problem[], last_view: boolean}} Overview
 *
 * @typedef {HostFacts & {own: boolean, key: string}} Host key selects it in a question, and is empty for the daemon's own
 * @typedef {Container & {host: Host, who: string}} Placed who is the same for a container in all its networks
 * @typedef {NetworkFacts & {containers: Placed[], services: Service[], policies: Policy[]}} Network
 */

/** @param {Placed} a @param {Placed} b orders names as people do: web2 comes before web10 */
function byName(a, b) {
	const [x, y] = [a, b].map((one) => one.name.replace(/\d+/g, (number) => number.padStart(10, "0")));
	return x < y ? -1 : Number(x > y);
}

export class Model {
	/** @param {Overview} overview */
	constructor(overview) {
		this.overview = overview;
		/** @type {Host[]} the daemon's own is first */
		this.hosts = [];
		/** @type {Placed[]} containers without a network */
		this.apart = [];
		/** @type {Map<string, Placed>} each container once, by who */
		this.containers = new Map();
		/** @type {Map<string, Network[]>} the networks of each container, by who */
		this.joined = new Map();
		/** @type {Map<string, Network>} */
		const networks = new Map();
		for (const [i, { networks: listed, apart, ...facts }] of overview.hosts.entries()) {
			const host = { ...facts, own: i === 0, key: i === 0 ? "" : facts.id ?? facts.name };
			this.hosts.push(host);
			this.apart.push(...apart.map((one) => this.place(host, one)));
			for (const { containers, ...about } of listed) {
				const network = networks.get(about.id) ?? this.network(about);
				networks.set(about.id, network);
				for (const one of containers.map((one) => this.place(host, one))) {
					network.containers.push(one);
					this.joined.set(one.who, [...this.networksOf(one), network]);
				}
			}
		}
		this.networks = [...networks.values()].sort((a, b) => Number(b.shared) - Number(a.shared));
		this.cluster = this.hosts.length > 1 || this.hosts[0].name !== "";
		if (this.hosts.length > 1) for (const network of this.networks.values()) network.containers.sort(byName);
	}

	/** @param {NetworkFacts} about @returns {Network} */
	network(about) {
		const { services, policies } = this.overview;
		return { ...about, containers: [], services: services.filter((s) => s.network_id === about.id), policies: policies.filter((p) => p.network_id === about.id) };
	}

	/** @param {Host} host @param {Container} container @returns {Placed} */
	place(host, container) {
		const one = { ...container, host, who: `${host.key}/${container.id || container.endpoint}` };
		if (one.id) this.containers.set(one.who, one);
		return one;
	}

	/** @param {Placed} one */
	networksOf(one) {
		return this.joined.get(one.who) ?? [];
	}
}
