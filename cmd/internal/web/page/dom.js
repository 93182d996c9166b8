// Helpers for elements and text. All text enters the page as text, never as HTML.

/** @typedef {Node | string | null | undefined} Child */

/**
 * element creates one. Attributes that are null, undefined or false are left out, and so are missing children.
 * @template {keyof HTMLElementTagNameMap} K
 * @param {K} name
 * @param {Record<string, string | boolean | null | undefined> | null} [attributes]
 * @param {Child[]} children
 */
export function element(name, attributes, ...children) {
	const out = document.createElement(name);
	for (const [key, value] of Object.entries(attributes ?? {})) {
		if (value !== null && value !== undefined && value !== false) out.setAttribute(key, value === true ? "" : value);
	}
	out.append(...children.filter((child) => child !== null && child !== undefined));
	return out;
}

/** @param {string} id of an element in index.html */
export const byId = (id) => /** @type {HTMLElement} */ (document.getElementById(id));

/** @param {ParentNode} root @param {string} selector */
export const all = (root, selector) => /** @type {HTMLElement[]} */ ([...root.querySelectorAll(selector)]);

/**
 * oneTabStop lets Tab reach only the first button of a list; the arrow keys reach the others.
 * @param {HTMLElement} list
 */
export function oneTabStop(list) {
	list.dataset.arrows = "";
	for (const [i, button] of all(list, "button").entries()) button.tabIndex = i === 0 ? 0 : -1;
	return list;
}

/**
 * portText writes a published port as HOST → CONTAINER.
 * @param {import("./model.js").Port} port
 */
export function portText(port) {
	/** @param {number} [first] @param {number} [end] */
	const range = (first, end) => (end ? `${first}-${end}` : `${first || "any"}`);
	const ip = port.host_ip && port.host_ip !== "0.0.0.0" && port.host_ip !== "::" ? port.host_ip : "";
	const host = ip.includes(":") ? `[${ip}]:` : ip && `${ip}:`;
	const protocol = port.protocol && port.protocol !== "tcp" ? `/${port.protocol}` : "";
	return `${host}${range(port.host_port, port.host_port_end)} → ${range(port.container_port, port.container_port_end)}${protocol}`;
}

/**
 * digits writes a whole number with commas. Intl takes longer to start than the page takes to draw.
 * @param {number} number
 */
export const digits = (number) => String(number).replace(/\B(?=(\d{3})+$)/g, ",");

/** @param {number} number @param {string} one @param {string} many */
export const count = (number, one, many) => `${digits(number)} ${number === 1 ? one : many}`;

/**
 * some joins the first items of a list, and counts the rest.
 * @param {string[]} items @param {number} most
 */
export const some = (items, most, separator = ", ") => items.slice(0, most).join(separator) + (items.length > most ? ` and ${digits(items.length - most)} more` : "");

/**
 * clock writes a local time, with the date unless that is today.
 * @param {Date} time
 */
export function clock(time) {
	const day = time.toDateString();
	return (day === new Date().toDateString() ? "" : day.slice(4, 11)) + time.toTimeString().slice(0, 8);
}
