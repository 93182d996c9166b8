// Keeps the page current: reads the topology, traffic, flows and events, and follows the mouse and the keys.
import { all, byId, clock, count, digits, element } from "./dom.js";
import { Flows } from "./flows.js";
import { showHealth } from "./health.js";
import { Model } from "./model.js";
import { Picture } from "./picture.js";
import { Traffic } from "./traffic.js";
import { Why } from "./why.js";

/** @typedef {{time: string, type: string, action: string, name?: string, network?: string, container_id?: string, detail?: string}} DaemonEvent */

const eventsShown = 30;
// In milliseconds:
const trafficPause = 2000; // between two looks at the counters
const flowPause = 4000; // between two readings of the flows
const readPause = 500; // at least between two readings of the topology
const pollPause = 3000; // at most: health and other hosts change without events
const slowTime = 5000; // after which a reading no longer counts as current

const root = byId("picture");
const search = /** @type {HTMLInputElement} */ (byId("search"));
const traffic = new Traffic();
const why = new Why(root);
const flows = new Flows(root);
/** @type {import("./health.js").Contact} */
const contact = { error: "", slow: false, at: null };
/** @type {Picture | null} */
let picture = null;
let lastAnswer = "";
let reading = false;
let stale = false;
let poll = 0;

/** @param {string} path @returns {Promise<string>} JSON */
async function ask(path) {
	const response = await fetch(path).catch(() => Promise.reject(new Error("no connection; is “dnet web” still running?")));
	if (!response.ok) throw new Error((await response.json()).message);
	return response.text();
}

/** read gets the topology, and draws it if it has changed. Calls that come close together share one reading. */
function read() {
	stale = true;
	if (reading) return;
	reading = true;
	clearTimeout(poll);
	setTimeout(async () => {
		stale = false; // what changes from now on may be missing in the answer
		const slow = setTimeout(() => showHealth(picture?.model ?? null, Object.assign(contact, { slow: true })), slowTime);
		try {
			const answer = await ask("topology");
			if (answer !== lastAnswer) draw(new Model(JSON.parse(answer)));
			[lastAnswer, contact.error, contact.at] = [answer, "", new Date()];
		} catch (error) {
			contact.error = /** @type {Error} */ (error).message;
		}
		clearTimeout(slow);
		reading = contact.slow = false;
		showHealth(picture?.model ?? null, contact);
		if (stale) read();
		else poll = setTimeout(read, document.hidden ? 10 * pollPause : pollPause); // a hidden page still has its title
	}, picture ? readPause : 0);
}

/** @param {Model} model */
function draw(model) {
	for (const host of model.hosts) {
		const was = picture?.model.hosts.find((other) => other.key === host.key);
		if (was && was.state !== host.state) log(new Date(), `host ${host.name} is ${host.state}`);
	}
	picture ??= new Picture(root, model);
	const focused = /** @type {HTMLElement | null} */ (document.activeElement)?.dataset.key;
	const found = picture.draw(model, search.value);
	if (focused && document.activeElement === document.body) why.tile(focused)?.focus({ preventScroll: true });
	const { services, policies } = model.overview;
	const parts = [count(model.networks.length, "network", "networks"), count(model.containers.size, "container", "containers")];
	if (services.length) parts.push(count(services.length, "service", "services"));
	if (policies.length) parts.push(count(policies.length, "policy", "policies"));
	if (search.value.trim()) parts.push(`${digits(found)} found`);
	byId("summary").textContent = parts.join(", ");
	traffic.show(picture);
	why.update(model);
	flows.draw(model);
}

async function watch() {
	try {
		if (!document.hidden) flows.show(JSON.parse(await ask("flows")));
	} catch (error) {
		flows.fail(/** @type {Error} */ (error).message);
	}
	setTimeout(watch, flowPause);
}

async function measure() {
	if (document.hidden) return;
	try {
		traffic.add(JSON.parse(await ask("traffic")));
	} catch {
		traffic.rates.clear();
		read(); // which reports the error
	}
	if (picture) traffic.show(picture);
}

/** @type {Record<string, string>} */
const verbs = { create: "was created", delete: "was deleted", join: "joined", leave: "left", rename: "was renamed", ready: "is ready", repair: "was repaired", refresh: "was refreshed", rotate: "has new keys" };

/** @param {DaemonEvent} e */
function told(e) {
	const who = e.type === "sandbox" ? `container ${e.container_id || e.name}` : `${e.type} ${e.name || ""}`.trim();
	if (e.type === "endpoint" && (e.action === "join" || e.action === "leave")) return `${e.container_id || e.name} ${verbs[e.action]} ${e.network}`;
	if (e.action === "missed") return "Some events were missed.";
	return `${who} ${verbs[e.action] ?? e.action}${e.detail ? `: ${e.detail}` : ""}`;
}

/** @param {Date} time @param {string} text */
function log(time, text) {
	const list = byId("log");
	list.querySelector(".hint")?.remove();
	list.prepend(element("li", null, element("time", { datetime: time.toISOString() }, clock(time)), element("bdi", null, text)));
	list.children[eventsShown]?.remove();
}

function follow() {
	const events = new EventSource("events");
	events.onopen = read; // what has changed meanwhile
	events.onmessage = (message) => {
		/** @type {DaemonEvent} */
		const event = JSON.parse(message.data);
		if (!/^docker_gwbridge6?$/.test(event.network || event.name || "")) log(new Date(event.time), told(event));
		read();
	};
	events.onerror = () => {
		if (events.readyState === EventSource.CLOSED) setTimeout(follow, trafficPause);
	};
}

/** @param {Event} event @param {string} selector */
const around = (event, selector) => /** @type {HTMLElement | null} */ (/** @type {Element} */ (event.target).closest(selector));

root.addEventListener("click", (event) => {
	const button = around(event, "button");
	if (!button || !picture) return;
	const { open } = button.dataset;
	if (open === undefined) return why.choose(button);
	const opens = !picture.open.delete(open);
	if (opens) picture.open.add(open);
	const before = new Set(all(root, ".tile").map((tile) => tile.dataset.key));
	draw(picture.model);
	if (opens) all(root, ".tile").find((tile) => !before.has(tile.dataset.key))?.focus({ preventScroll: true });
	else why.tile(`more/${open}`)?.focus();
});

/** @param {Event} event marks a container in all its networks */
function same(event) {
	const who = event.type === "mouseout" || event.type === "focusout" ? null : around(event, ".tile.container")?.dataset.who;
	for (const tile of all(root, ".tile.container")) tile.classList.toggle("same", tile.dataset.who === who);
	flows.highlight(who);
}
for (const name of ["mouseover", "mouseout", "focusin", "focusout"]) root.addEventListener(name, same);

root.addEventListener("keydown", (event) => {
	const [list, button] = [around(event, "[data-arrows]"), around(event, "button")];
	if (!list || !button) return;
	const buttons = all(list, "button");
	const at = buttons.indexOf(button);
	const to = { ArrowRight: at + 1, ArrowDown: at + 1, ArrowLeft: at - 1, ArrowUp: at - 1, Home: 0, End: buttons.length - 1 }[event.key];
	const next = buttons[to ?? -1];
	if (!next) return;
	event.preventDefault();
	button.tabIndex = -1;
	next.tabIndex = 0;
	next.focus();
});

document.addEventListener("keydown", (event) => {
	if (event.key === "/" && !around(event, "input, select")) {
		event.preventDefault();
		search.focus();
	} else if (event.key === "Escape" && event.target !== search) {
		why.form.reset();
	}
});

search.addEventListener("input", () => picture && draw(picture.model));
document.addEventListener("visibilitychange", read);
new ResizeObserver(() => {
	why.mark();
	flows.draw();
}).observe(root);

read();
follow();
measure();
watch();
setInterval(measure, trafficPause);
