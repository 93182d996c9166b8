// Recent connections and drops: a list, and a line in the picture for each pair of tiles.
import { curve } from "./curve.js";
import { all, byId, count, digits, element, some } from "./dom.js";
import { subjects } from "./tiles.js";

/**
 * @import { Model } from "./model.js"
 * @typedef {{name: string, container_id?: string, host_id?: string, network?: string, service?: string}} End
 * @typedef {{from: End, to: End, protocol: string, port?: number, verdict: "allowed" | "dropped" | "audited", policies: string[], count: number}} Flow
 * @typedef {{name: string, missed: number, recordings: {name: string}[], error?: string}} FlowHost
 * @typedef {{flows: Flow[], total: number, hosts: FlowHost[]}} Recent the answer of /flows, with drops first
 */

const mostRows = 6;
const mostLines = 40;

/** @param {Flow} flow */
function row({ from, to, protocol, port, verdict, policies, count: times }) {
	const name = to.service ?? to.name;
	const target = port ? `${name.includes(":") ? `[${name}]` : name}:${port}${protocol === "tcp" ? "" : `/${protocol}`}` : `${name} (${protocol === "dns" ? "DNS lookup" : protocol})`;
	return element("li", null, element("bdi", null, from.name), " → ", element("bdi", null, target),
		element("small", { class: verdict }, verdict, policies.length ? ` by ${some(policies, 2)}` : "", times > 1 ? `, ${digits(times)} times` : ""));
}

export class Flows {
	/** @param {HTMLElement} root has the picture */
	constructor(root) {
		this.root = root;
		/** @type {Model | undefined} */
		this.model = undefined;
		/** @type {Flow[]} */
		this.flows = [];
		/** @type {Map<Element, (string | undefined)[]>} the containers at the ends of each line, by who */
		this.ends = new Map();
		/** @type {string | null | undefined} the container under the mouse */
		this.who = null;
		this.switch = /** @type {HTMLInputElement} */ (byId("draw"));
		this.switch.addEventListener("change", () => this.draw());
	}

	/** @param {Recent} recent */
	show({ flows, total, hosts }) {
		this.flows = flows;
		// The backends of a service share a row.
		const groups = [...Map.groupBy(flows, (flow) => JSON.stringify([flow.from, flow.to.service ?? flow.to, flow.protocol, flow.port, flow.verdict])).values()];
		const listed = groups.slice(0, mostRows);
		const rest = total - listed.flat().length;
		byId("flows").replaceChildren(...listed.map((same) => row({ ...same[0], count: same.reduce((sum, flow) => sum + flow.count, 0) })));
		const absent = hosts.filter((host) => host.error).map((host) => host.name || "this host");
		const missed = hosts.reduce((sum, host) => sum + host.missed, 0);
		byId("unseen").textContent = [
			total === 0 && "None.",
			rest > 0 && `${digits(rest)} more: dnet flows.`,
			absent.length > 0 && `Without ${some(absent, 3)}.`,
			missed > 0 && `${count(missed, "connection was", "connections were")} missed.`,
			hosts.every((host) => host.recordings.length === 0) && "Allowed connections appear after: dnet flows record",
		].filter(Boolean).join(" ");
		this.draw();
	}

	/** @param {string} message */
	fail(message) {
		this.show({ flows: [], total: 0, hosts: [] });
		byId("unseen").textContent = `Unknown: ${message}`;
	}

	/** @param {End} end is a container */
	whoIs(end) {
		return `${this.model?.hosts.find((host) => host.id === end.host_id)?.key ?? ""}/${end.container_id}`;
	}

	/** tiles returns a function that finds where an end is drawn. A folded container is at its network's button. */
	tiles() {
		/** @type {Map<string, HTMLElement>} */
		const found = new Map();
		for (const tile of all(this.root, ".tile, .more")) {
			const [subject, network] = [subjects.get(tile), tile.closest("[data-network]")?.getAttribute("data-network")];
			if (subject?.kind === "container") found.set(`${network} ${subject.one.who}`, tile);
			else if (subject?.kind === "host") found.set(`host ${subject.host.key}`, tile);
			else if (subject?.kind !== "service") found.set(subject ? "outside" : `${network} more`, tile);
		}
		/** @param {End} end @param {End} other */
		return (end, other) => {
			if (!end.container_id) return found.get(end.name === "host" ? `host ${this.whoIs(other).split("/")[0]}` : "outside");
			return found.get(`${end.network} ${this.whoIs(end)}`) ?? found.get(`${end.network} more`);
		};
	}

	/** @param {Model} [model] has just been drawn */
	draw(model = this.model) {
		this.model = model;
		this.ends.clear();
		const flows = this.switch.checked ? this.flows : [];
		this.root.classList.toggle("lined", flows.length > 0); // makes room below the tiles
		const tileOf = flows.length ? this.tiles() : () => undefined;
		const pairs = new Set();
		for (const flow of flows) {
			const [from, to] = [tileOf(flow.from, flow.to), tileOf(flow.to, flow.from)];
			const pair = JSON.stringify([from?.dataset.key, to?.dataset.key]);
			if (!from || !to || from === to || pairs.has(pair) || pairs.size === mostLines) continue;
			pairs.add(pair);
			const line = document.createElementNS("http://www.w3.org/2000/svg", "path");
			line.setAttribute("class", flow.verdict);
			line.setAttribute("d", curve(byId("lines"), from, to, 0.4, flow.verdict === "allowed" ? 0.7 : 0.2));
			this.ends.set(line, [from.dataset.who, to.dataset.who]);
		}
		byId("drawn").replaceChildren(...[...this.ends.keys()].reverse()); // drops on top
		this.highlight(this.who);
	}

	/** @param {string | null | undefined} who is a container whose lines stand out */
	highlight(who) {
		this.who = who;
		for (const [line, ends] of this.ends) line.classList.toggle("faded", Boolean(who) && !ends.includes(who ?? ""));
	}
}
