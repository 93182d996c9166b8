// The picture: the hosts, and each network once, with its services, containers and policies.
import { count, digits, element, oneTabStop, portText, some } from "./dom.js";
import { containerTile, hostTile, isLost, outsideTile, policyRow, serviceTile } from "./tiles.js";

/** @import { Model, Network, Placed, Service } from "./model.js" */

const mostDots = 3000;
const mostFailed = 12; // failed containers of a network that are shown however little room there is
const mostPolicies = 5; // of a network, without a click
const detailedHosts = 8; // from more hosts on, those that are up show only their names

/**
 * roomFor says how many containers of a network are shown at first, so that the whole stays readable.
 * @param {number} all
 */
const roomFor = (all) => (all <= 60 ? Infinity : all <= 300 ? 5 : 2);

/**
 * more opens a list, or closes it again. It has a dot for each container that is folded.
 * @param {string} key @param {Placed[]} rest
 */
function more(key, rest) {
	const dots = element("span", { class: "dots", "aria-hidden": "true" });
	for (const one of rest.slice(0, mostDots)) {
		const dot = document.createElement("i");
		if (one.interface) dot.dataset.traffic = `${one.id}/${one.interface}`;
		if (isLost(one.host)) dot.className = "down";
		dots.append(dot);
	}
	dots.style.width = `${Math.max(16, Math.ceil(Math.sqrt(rest.length * 4))) * 0.5}rem`;
	return element("button", { class: "more", "data-open": key, "data-key": `more/${key}` }, rest.length ? `Show ${digits(rest.length)} more` : "Show fewer", rest.length ? dots : null);
}

/** Picture draws a model into an element, and keeps the networks that have not changed. */
export class Picture {
	/** @param {HTMLElement} root @param {Model} model */
	constructor(root, model) {
		this.root = root;
		this.model = model;
		/** @type {Map<string, {made: string, element: HTMLElement}>} by ID: what a network was made of, and its element */
		this.drawn = new Map();
		/** @type {Set<string>} IDs of the networks that are shown whole */
		this.open = new Set();
		/** @type {string[]} the words that are searched for */
		this.wanted = [];
		/** the containers of the picture before */
		this.known = model.containers;
		this.room = Infinity;
	}

	/**
	 * draw shows a model, or what of it has all the words that are wanted. It returns how many containers have them.
	 * @param {Model} model @param {string} wanted
	 */
	draw(model, wanted) {
		[this.known, this.model] = [this.model.containers, model];
		this.wanted = wanted.toLowerCase().split(/\s+/).filter(Boolean);
		const searching = this.wanted.length > 0;
		this.room = searching ? 60 : roomFor(model.networks.reduce((sum, network) => sum + network.containers.length, model.apart.length));
		/** @type {Network} */
		const apart = { id: "", name: "no network", driver: "", shared: false, internal: false, subnets: [], containers: model.apart, services: [], policies: [] };
		const [before, found, empty] = [this.drawn, new Set(), /** @type {string[]} */ ([])];
		this.drawn = new Map();
		for (const network of [...model.networks, apart]) {
			const shown = network.containers.filter((one) => this.matches(network, one));
			for (const one of shown) found.add(one.who);
			if (shown.length || (!searching && network.services.length + network.policies.length)) {
				const made = JSON.stringify([network, shown.map((one) => this.others(network, one)), this.room, this.hue(network), this.open.has(network.id), this.wanted, model.cluster]);
				const was = before.get(network.id);
				this.drawn.set(network.id, was?.made === made ? was : { made, element: this.network(network, shown) });
			} else if (!searching && network.id) {
				empty.push(network.name);
			}
		}
		const notes = empty.length ? [`${count(empty.length, "network has", "networks have")} no containers: ${some(empty, 20)}`] : [];
		if (found.size === 0) notes.push(searching ? `Nothing here has “${wanted}” in its name, addresses or ports.` : "There are no containers yet. Create one: dnet run --network NETWORK -- PROGRAM");
		this.root.replaceChildren(...(searching ? [] : [this.hosts()]), element("h2", { class: "hidden" }, "Networks"),
			element("div", { class: "networks" }, ...[...this.drawn.values()].map((one) => one.element)), ...notes.map((note) => element("p", { class: "none" }, note)));
		return found.size;
	}

	/** hosts lists those that have failed first. */
	hosts() {
		const { hosts, containers, cluster } = this.model;
		const sizes = Map.groupBy(containers.values(), (one) => one.host);
		const rank = { down: 0, unreachable: 0, silent: 1, unknown: 2, up: 2 };
		const tiles = hosts.toSorted((a, b) => rank[a.state] - rank[b.state]).map((host) => hostTile(host, sizes.get(host)?.length ?? 0, hosts.length > detailedHosts));
		const items = (cluster ? [...tiles, outsideTile()] : [outsideTile(), ...tiles]).map((tile) => element("li", null, tile));
		if (!cluster) return element("ul", { class: "places", "aria-label": "Host and outside" }, ...items);
		return oneTabStop(element("ul", { class: hosts.length > detailedHosts ? "hosts many" : "hosts", "aria-label": "Hosts" }, ...items));
	}

	/** @param {Network} network @param {Placed} one */
	matches(network, one) {
		if (!this.wanted.length) return true;
		const services = network.services.filter((service) => service.members.some((member) => member.endpoint === one.endpoint)).map((service) => service.name);
		const text = [one.id, one.name, network.name, one.host.name, ...services, ...(one.policies ?? []), ...one.addresses, ...one.ports.map(portText), ...one.exposed].join(" ").toLowerCase();
		return this.wanted.every((word) => text.includes(word));
	}

	/** @param {Network} network */
	hue(network) {
		return network.id ? `hue${this.model.networks.indexOf(network) % 7}` : "apart hue7";
	}

	/** @param {Network} network @param {Placed} one */
	others(network, one) {
		return this.model.networksOf(one).filter((other) => other !== network).map((other) => ({ name: other.name, hue: this.hue(other) }));
	}

	/** @param {Network} network @param {Placed[]} shown */
	network(network, shown) {
		const hosts = new Set(network.containers.map((one) => one.host));
		const where = network.shared ? `on ${count(hosts.size, "host", "hosts")}` : this.model.cluster && `${this.model.hosts[0].name || "this host"} only`;
		const about = [...network.subnets, network.driver, network.internal && "internal: no egress", where].filter(Boolean).join(" · ");
		const lost = network.containers.filter((one) => isLost(one.host)).length;
		return element("section", { class: `network ${this.hue(network)}`, "aria-label": network.id ? `network ${network.name}` : network.name, "data-network": network.name },
			element("h3", null, element("bdi", null, network.name), element("small", null, about),
				lost ? element("small", { class: "failing" }, `${digits(lost)} of ${digits(network.containers.length)} unreachable`) : null, element("small", { class: "rate" })),
			this.bus(network, shown), ...this.policies(network));
	}

	/** @param {Network} network @param {Placed[]} shown */
	bus(network, shown) {
		const members = network.services.flatMap((service) => service.members);
		const failing = new Set(members.filter((member) => member.state === "failing").map((member) => member.endpoint));
		/** @param {Placed} one */
		const failed = (one) => isLost(one.host) || failing.has(one.endpoint ?? "");
		/** @param {Placed} one what has failed comes first, then what others reach, so that both stay when the rest is folded */
		const weight = (one) => (failed(one) ? 0 : one.ports.length ? 1 : 2);
		const sorted = shown.toSorted((a, b) => weight(a) - weight(b));
		const folded = Math.max(this.room, Math.min(sorted.filter(failed).length, mostFailed));
		const visible = sorted.slice(0, this.open.has(network.id) ? Infinity : folded);
		const loose = new Set(visible);
		/** @type {{failed: boolean, item: HTMLElement}[]} */
		const items = [];
		for (const service of network.services) {
			const endpoints = new Set(service.members.map((member) => member.endpoint));
			const inside = visible.filter((one) => endpoints.has(one.endpoint ?? ""));
			if (inside.length === 0 && this.wanted.length) continue;
			for (const one of inside) loose.delete(one);
			const backends = element("ul", { "aria-label": `Backends of ${service.name}` }, ...inside.map((one) => this.container(network, one, service)));
			items.push({ failed: inside.some(failed), item: element("li", null, element("div", { class: "group" }, serviceTile(network, service), backends)) });
		}
		for (const one of loose) items.push({ failed: failed(one), item: this.container(network, one) });
		const out = element("ul", { class: "bus" }, ...items.sort((a, b) => Number(b.failed) - Number(a.failed)).map(({ item }) => item));
		if (sorted.length > folded) out.append(element("li", null, more(network.id, sorted.slice(visible.length))));
		return oneTabStop(out);
	}

	/** @param {Network} network @param {Placed} one @param {Service} [service] */
	container(network, one, service) {
		const member = service?.members.find((member) => member.endpoint === one.endpoint);
		const tile = containerTile(network, one, { within: service?.name ?? "", cluster: this.model.cluster, member, others: this.others(network, one) });
		if (one.id && !this.known.has(one.who)) {
			tile.classList.add("new");
			tile.addEventListener("animationend", () => tile.classList.remove("new"));
		}
		return element("li", null, tile);
	}

	/** @param {Network} network */
	policies(network) {
		const selected = Map.groupBy(network.containers.flatMap((one) => one.policies ?? []), (name) => name);
		const rows = network.policies.map((policy) => policyRow(policy, selected.get(policy.name)?.length ?? 0));
		const rest = rows.splice(mostPolicies);
		/** @param {HTMLElement[]} items */
		const list = (items) => element("ul", { class: "policies", "aria-label": `Policies of ${network.name}` }, ...items);
		return [rows.length ? list(rows) : null, rest.length ? element("details", null, element("summary", null, count(rest.length, "more policy", "more policies")), list(rest)) : null];
	}
}
