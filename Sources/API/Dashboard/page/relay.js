// `swiftwater dashboard` serves this page under a token in the path, and each member on a port of its own.

const ROOT = /^\/[0-9a-f]{32}(?=\/$)/.exec(location.pathname)?.[0] ?? '';

// Where the member answers that served the page.
export const HOME = location.origin + ROOT;
// Null when the page comes straight from a member.
export const relay = ROOT ? await (await fetch(`${HOME}/relay.json`)).json() : null;

// Null for a member that joined after the command started.
export const relayed = (name) => (Object.hasOwn(relay.ports, name) ? `http://${location.hostname}:${relay.ports[name]}${ROOT}` : null);
