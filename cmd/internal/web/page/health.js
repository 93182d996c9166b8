// What has failed, or that nothing has: the banner, the header and the title.
import { byId, clock, count, element } from "./dom.js";

/**
 * @import { Model, Problem } from "./model.js"
 * @typedef {{error: string, slow: boolean, at: Date | null}} Contact how the latest request to the daemon went, and when one last succeeded
 */

const unfolded = 3; // problems that are shown without a click
let shown = "";

/** @param {Model | null} model @param {Contact} contact @returns {Problem[]} */
function problemsOf(model, { error, slow, at }) {
	const age = at ? `Everything below is from ${clock(at)}.` : "";
	if (error) return [{ level: "error", title: "The daemon is not responding", detail: `${age} Error: ${error}` }];
	const known = model?.overview.problems ?? [];
	return slow ? [...known, { level: "warning", title: "The daemon is slow to respond", detail: age }] : known;
}

/** @param {Problem} problem */
function row({ level, title, detail, command }) {
	return element("li", { class: `problem ${level}` },
		element("div", null, element("h2", null, element("bdi", null, title)), element("p", null, detail)),
		command ? element("code", null, command) : null);
}

/** @param {Problem[]} problems */
function banner(problems) {
	const text = JSON.stringify(problems);
	if (text === shown) return; // a screen reader would read it again
	shown = text;
	const rest = problems.slice(unfolded);
	const out = byId("health");
	const open = out.querySelector("details")?.open;
	out.replaceChildren(element("ul", null, ...problems.slice(0, unfolded).map(row)));
	if (rest.length) {
		out.append(element("details", { open }, element("summary", null, count(rest.length, "more problem", "more problems")), element("ul", null, ...rest.map(row))));
	}
}

/**
 * verdict is the header's short form, which stays in view when the banner has scrolled away.
 * @param {Model | null} model @param {Contact} contact @param {Problem[]} problems
 */
function verdict(model, contact, problems) {
	if (contact.error) return "State unknown";
	const hosts = model?.cluster ? model.hosts : [];
	const parts = model?.overview.last_view ? ["No quorum"] : [];
	for (const state of ["down", "unreachable", "silent", "unknown"]) {
		const found = hosts.filter((host) => host.state === state).length;
		if (found) parts.push(`${found} of ${count(hosts.length, "host", "hosts")} ${state}`);
	}
	if (!parts.length && problems.length) return count(problems.length, "problem", "problems");
	return parts.join(", ") || (hosts.length ? `${count(hosts.length, "host", "hosts")} up` : "");
}

/** @param {string} id @param {string} text @param {string} kind */
function write(id, text, kind) {
	const out = byId(id);
	if (out.textContent !== text) out.textContent = text;
	out.className = kind;
}

/** @param {Model | null} model @param {Contact} contact */
export function showHealth(model, contact) {
	const problems = problemsOf(model, contact);
	banner(problems);
	const level = problems[0]?.level ?? (model?.hosts.every((host) => host.state === "up") ? "well" : "");
	write("verdict", verdict(model, contact, problems), level);
	document.title = level === "error" ? `${problems[0].title} · dnet` : "dnet";
	document.body.classList.toggle("outdated", contact.error !== "");
	if (contact.error) write("state", "No response from the daemon", "away");
	else if (contact.slow || !model) write("state", "Waiting for the daemon", "");
	else if (model.cluster) write("state", `${model.overview.last_view ? "Last view of" : "Seen from"} ${model.hosts[0].name || "this host"}`, "");
	else write("state", "Live", "");
}
