// The buttons for hosts, containers and services, and the rows for policies.
import { clock, count, element, portText, some } from "./dom.js";

/**
 * @import { Egress, Host, Member, Network, Placed, Policy, Port, Service } from "./model.js"
 * @typedef {{kind: "outside"} | {kind: "host", host: Host} | {kind: "container", network: Network, one: Placed}
 *   | {kind: "service", network: Network, service: Service}} Subject
 */

/** @type {WeakMap<Element, Subject>} what each tile stands for */
export const subjects = new WeakMap();

/** @param {Subject} subject @param {string} id @param {string} key is unique in the page @param {string} name */
function tile(subject, id, key, name) {
	const out = element("button", { class: `tile ${subject.kind}`, "data-id": id, "data-key": key, "aria-pressed": "false" }, element("b", null, element("bdi", null, name)));
	subjects.set(out, subject);
	return out;
}

/** @param {HTMLElement} out @param {string} text is left out if empty @param {string} [kind] */
function line(out, text, kind) {
	if (text) out.append(" ", element("small", { class: kind }, text));
}

export function outsideTile() {
	const out = tile({ kind: "outside" }, "outside", "outside", "outside");
	line(out, "other machines");
	return out;
}

/** @param {Host} host @param {number} containers @param {boolean} brief leaves out the details of a host that is up */
export function hostTile(host, containers, brief) {
	const out = tile({ kind: "host", host }, host.own ? "host" : `host ${host.name}`, `host/${host.key}`, host.name || "host");
	if (!host.name) {
		line(out, "this machine");
		return out;
	}
	out.classList.add(isLost(host) ? "down" : host.state);
	const notes = [host.own && "this host", host.etcd && "etcd", host.relay && `relayed by ${host.relay}`].filter(Boolean).join(" · ");
	const size = [host.address, count(containers, "container", "containers")].filter(Boolean).join(" · ");
	if (host.state !== "up") line(out, host.state + (host.silent ? `, last seen ${clock(new Date(host.silent))}` : ""), "state");
	if (brief && !isLost(host) && host.state !== "silent") {
		out.title = size;
		out.classList.add("brief");
	} else {
		line(out, size);
	}
	line(out, notes);
	return out;
}

/**
 * @param {Network} network @param {Placed} one
 * @param {{within: string, cluster: boolean, member?: Member, others: {name: string, hue: string}[]}} about
 *   within names the service around the tile, and others are the container's other networks
 */
export function containerTile(network, one, { within, cluster, member, others }) {
	const out = tile({ kind: "container", network, one }, one.id || one.name, `${network.id}/${within}/${one.endpoint ?? one.id}`, one.name);
	out.dataset.who = one.who;
	if (one.interface) out.dataset.traffic = `${one.id}/${one.interface}`;
	if (one.id && one.id !== one.name) out.title = one.id;
	if (!one.id) line(out, "endpoint without a container");
	line(out, one.addresses.join(" "));
	if (isLost(one.host)) {
		out.classList.add("down");
		line(out, `${one.host.name} is ${one.host.state}`, "failing");
	} else {
		if (cluster && network.shared) line(out, `on ${one.host.name || "this host"}`);
		if (member && member.state !== "ready") line(out, member.reason ? `${member.state}: ${member.reason}` : member.state, "failing");
	}
	const ports = distinctPorts(one.ports);
	for (const port of ports.slice(0, 2)) line(out, portText(port), "port");
	if (ports.length > 2) line(out, `and ${ports.length - 2} more ports`, "port");
	if (one.policies) line(out, `${one.policies.length > 1 ? "policies" : "policy"} ${some(one.policies, 3)}`, "guarded");
	if (others.length) {
		const marks = others.slice(0, 4).map((n) => element("i", { class: n.hue }));
		out.append(element("small", { class: "also" }, ...marks, `also in ${some(others.map((n) => n.name), 4)}`));
	}
	out.append(element("small", { class: "rate" }));
	return out;
}

/**
 * distinctPorts merges the IPv4 and the IPv6 binding of a port that is published on all addresses.
 * @param {Port[]} ports
 * @returns {Port[]}
 */
function distinctPorts(ports) {
	return [...new Map(ports.map((port) => [portText(port), port])).values()];
}

/** @param {Network} network @param {Service} service */
export function serviceTile(network, service) {
	const ready = service.members.filter((member) => member.state === "ready").length;
	const out = tile({ kind: "service", network, service }, service.name, `service/${network.id}/${service.name}`, service.name);
	line(out, "service");
	line(out, service.addresses.join(" "));
	for (const port of distinctPorts(service.ports)) {
		const floating = service.floating?.find((one) => one.address === port.host_ip);
		if (floating) line(out, `${portText(port)} floating on ${floating.host ?? "no host"}`, floating.host && !floating.fault && !floating.command_error ? "port" : "failing");
		else line(out, `${portText(port)} on ${service.port_hosts.join(", ") || "all hosts"}`, "port");
	}
	line(out, `${ready} of ${service.members.length} ready`, ready < service.members.length || ready === 0 ? "failing" : undefined);
	return out;
}

/** @param {string} text */
const code = (text) => element("code", null, text);

/** @param {Record<string, string>} [labels] */
const selector = (labels = {}) => (Object.keys(labels).length ? code(Object.entries(labels).map(([key, value]) => `${key}=${value}`).join(",")) : "all containers");

/** @param {Policy} policy */
function ingressRule(policy) {
	const from = policy.from.filter((source) => source !== "none");
	if (!from.length) return ["allows nothing to ", selector(policy.to)];
	return ["allows ", code(some(from, 8, " or ")), " to ", selector(policy.to), ...(policy.ports ? [" on ", code(some(policy.ports, 8))] : [" on all ports"])];
}

/** @param {Egress} egress */
const egressRule = (egress) => [egress.audit ? "would limit " : "limits ", selector(egress.for), " to ", egress.allow.length ? code(some(egress.allow, 6)) : "no destination"];

/** @param {Policy} policy @param {number} selected counts its containers on all hosts */
export function policyRow(policy, selected) {
	const { egress } = policy;
	return element("li", { "data-policy": policy.name },
		element("b", { class: "guarded" }, egress ? "egress policy " : "policy ", element("bdi", null, policy.name)), " ",
		...(egress ? egressRule(egress) : ingressRule(policy)), " ",
		element("small", null, `${egress?.audit ? "audits" : "selects"} ${count(selected, "container", "containers")}`),
		...(policy.warnings ?? []).map((warning) => element("p", { class: "unknown" }, warning)));
}

/**
 * isLost reports whether a host answers no probes, so that its containers cannot be reached.
 * @param {{state: string}} host
 */
export function isLost(host) {
	return host.state === "down" || host.state === "unreachable";
}
