// Listens to every member of the cluster at once. The page came from one of them, and goes on without it.

import { HOME, relay, relayed } from './relay.js';

// A member that said nothing for so long is shown as unreachable: states come every 200 ms.
const SILENCE_MS = 800;
const RETRY_MS = 700;
// A browser has six connections to a member, for all its tabs: one that nobody looks at gives back its own after a while.
const HIDDEN_MS = 10_000;
// For an answer. A write may need a new leader first; what is asked again all the time need not be waited for so long.
const PATIENCE_MS = 8_000;
export const LOOK_MS = 1_500;
// For requests that may scan or delete millions of keys.
export const BULK_MS = 65_000;

const LOOPBACK = ['127.0.0.1', 'localhost', '[::1]'];

// Where a browser finds what a member has announced: its loopback is ours only under the name by which we came.
export function url(announced) {
  const { hostname } = location;
  const found = new URL(`${location.protocol}//${announced}`);
  if (LOOPBACK.includes(found.hostname)) found.hostname = hostname;
  return found.origin;
}

// Null if the member serves no page that this browser could reach.
export const pageOf = ({ name, http_address: address }) => (relay ? relayed(name) : address ? url(address) : null);

// Other members want to see the browser's certificate, too.
export const SHOWN = { withCredentials: true };

export class Feed {
  // `lost` is called when the stream of the member ends that served the page, and gives that member's refusal. `found` gets the name of
  // each member whose stream opens, and the time when the page last heard it.
  constructor(history, story, lost, found) {
    Object.assign(this, { history, story, lost, found });
    this.sources = new Map(); // by origin
    this.origins = new Map(); // member's name → origin
    this.heard = new Map(); // member's name → when
    this.open(HOME);
    setInterval(() => this.look(), 100);
    document.addEventListener('visibilitychange', () => {
      clearTimeout(this.leaving);
      if (document.hidden) this.leaving = setTimeout(() => this.leave(), HIDDEN_MS);
      else this.comeBack();
    });
  }

  leave() {
    this.hasLeft = true;
    for (const source of this.sources.values()) source.close();
    this.sources.clear();
    this.history.listening.add({ time: Date.now() - SILENCE_MS, isOn: false });
    for (const name of this.heard.keys()) this.silence(name);
  }

  comeBack() {
    if (this.hasLeft) this.history.listening.add({ time: Date.now(), isOn: true });
    this.hasLeft = false;
    for (const origin of new Set([HOME, ...this.origins.values()])) this.open(origin);
  }

  // `expected` names the member that has announced this origin.
  open(origin, expected) {
    if (this.hasLeft || this.sources.has(origin)) return;
    const source = new EventSource(`${origin}/v1/events`, SHOWN);
    this.sources.set(origin, source);
    let name = null;
    source.addEventListener('state', (message) => {
      const state = JSON.parse(message.data);
      const now = Date.now();
      if (name === null && origin !== HOME && this.isStranger(state)) return;
      // The page's own member may announce a second port. One stream of it is enough, or all its events would count twice.
      if (name === null && this.isHeard(state.name) && this.origins.get(state.name) !== origin) {
        source.close();
        return;
      }
      this.origins.set(state.name, origin);
      if (name === null && origin === HOME) this.history.refusals.add({ time: now, refusal: null });
      if (name === null) this.found(state.name, this.heard.get(state.name) ?? 0);
      name = state.name;
      this.heard.set(name, now);
      this.history.addState(name, state, now);
      for (const member of state.members) {
        if (member.name !== name && pageOf(member)) this.open(pageOf(member), member.name);
      }
    });
    source.addEventListener('message', (message) => {
      if (!name) return;
      const event = JSON.parse(message.data);
      this.heard.set(name, Date.now());
      this.story.hear(name, event, this.history.addEvent(name, event, Date.now()));
    });
    source.addEventListener('error', () => {
      source.close();
      if (name) this.silence(name);
      if (origin === HOME) this.lost().then((refusal) => this.history.refusals.add({ time: Date.now(), refusal: this.isHomeHeard ? null : refusal }));
      else if (expected) this.checkSignIn(origin, expected);
      setTimeout(() => {
        if (this.sources.get(origin) !== source) return;
        this.sources.delete(origin);
        this.open(origin, expected);
      }, RETRY_MS);
    });
  }

  // An EventSource does not tell why it failed.
  async checkSignIn(origin, name) {
    const isUp = this.reachable.some((other) => this.state(other).members.some((peer) => peer.name === name && peer.connected));
    const answer = isUp ? await fetch(`${origin}/v1/auth/whoami`, { credentials: 'include', signal: AbortSignal.timeout(LOOK_MS) }).catch(() => null) : null;
    if (answer?.status === 401) this.history.wantSignIn.add(name); else this.history.wantSignIn.delete(name);
  }

  // What a member remembers, and how far our clock is ahead of its own. Null without an answer.
  async recall(name, what) {
    try {
      const asked = Date.now();
      const answer = await fetch(`${this.origin(name)}/v1/cluster/${what}`, { credentials: 'include', signal: AbortSignal.timeout(PATIENCE_MS) });
      if (!answer.ok) return null;
      const body = await answer.json();
      return { ...body, offset: Math.min(Math.max(body.now_ms, asked), Date.now()) - body.now_ms };
    } catch {
      return null;
    }
  }

  // The silence counts from the member's last word, so that the recording does not show it alive for longer.
  silence(name) { this.history.addSilence(name, this.heard.get(name)); }

  look() {
    const now = Date.now();
    // If the page itself has stalled, the members' words are still waiting for it.
    const hasStalled = now - this.lookedAt > SILENCE_MS / 2;
    this.lookedAt = now;
    if (!hasStalled) for (const [name, heard] of this.heard) if (now - heard > SILENCE_MS) this.silence(name);
  }

  state(name) { return this.history.record(name, Infinity).state; }
  get isHomeHeard() { return this.reachable.some((name) => this.origins.get(name) === HOME); }
  // A lost member's address may lead to another cluster. An id is 0 until the founders have met.
  isStranger({ cluster_id: id }) {
    const own = this.reachable.filter((name) => this.origins.get(name) === HOME).map((name) => this.state(name).cluster_id);
    return id !== '0' && own.some((each) => each !== '0' && each !== id);
  }

  isHeard(name) { return this.state(name) !== null; }

  // The origins of the members that know a leader; if none does, of all that answer.
  get alive() {
    const { reachable, serving } = this;
    return (serving.length ? serving : reachable).map((name) => this.origins.get(name));
  }

  // A member to ask: the one that is wished for, else the one the page came from, else any that is alive.
  origin(wished) {
    if (wished) return this.origins.get(wished);
    const { alive } = this;
    return alive.includes(HOME) ? HOME : alive[0] ?? HOME;
  }

  // Another one, if there is: for a stream that would take one more of the browser's six connections to the first.
  second() { return this.alive.find((origin) => origin !== this.origin()) ?? this.origin(); }

  get reachable() { return this.history.names.filter((name) => this.isHeard(name)); }
  get serving() { return this.reachable.filter((name) => this.state(name).has_quorum); }
}

// What opens the laboratory: `swiftwater up` prints it behind the page's address. It is kept as long as the tab, and not shown.
export function takeToken() {
  const found = /^#token=([0-9a-f]+)$/.exec(location.hash);
  if (!found) return;
  sessionStorage.setItem('token', found[1]);
  window.history.replaceState(null, '', location.pathname);
}

// Kept, because a page that is closing cannot wait for a digest.
const tickets = new Map();

// Anybody may listen at a stopped member's port, so the page sends a ticket instead of the token: see Laboratory.swift.
async function ticket(token, { http_address: address, run_id: run }) {
  // Browsers offer no digest to a page that came over a network without TLS (SECURITY.md).
  if (!crypto.subtle) return token;
  const text = `${address}\n${BigInt(run)}\n${token}`;
  if (!tickets.has(text)) tickets.set(text, await crypto.subtle.digest('SHA-256', new TextEncoder().encode(text)));
  return btoa(String.fromCharCode(...new Uint8Array(tickets.get(text))));
}

// A refusal, in the server's words.
export class Refused extends Error {
  constructor(status, body) {
    super(body.message ?? `HTTP ${status}`);
    this.status = status;
    this.code = body.code ?? '';
    this.notApplied = body.not_applied ?? status < 500;
  }

  // Retrying the same request would not help.
  get isFinal() { return this.status >= 400 && this.status < 500 && ![408, 429].includes(this.status); }
}

// Whoever grants a lease may give it any 64-bit number. One that JavaScript would round is kept as it is written.
const exact = (_, value, { source } = {}) => (source && Number.isInteger(value) && !Number.isSafeInteger(value) ? JSON.rawJSON(source) : value);
export const digits = (integer) => integer.rawJSON ?? String(integer);

const READS = /^\/v1\/(kv\/(get|keys|range|usage|search|strlen|ping)|lease\/(list|time-to-live)|queue\/(list|show))$/;

export class API {
  constructor(feed) { this.feed = feed; }

  ask(path, body, member) { return this.send(this.feed.origin(member), path, body, { member }); }

  // A request of the laboratory. A ticket goes only to the address for which it is made.
  async order(path, body, member, patienceMs) {
    const token = sessionStorage.getItem('token'), state = this.feed.state(member);
    if (!token || !state?.http_address) return this.send(state && this.feed.origin(member), path, body, { member, patienceMs });
    return this.send(url(state.http_address), path, body, { member, patienceMs, keepalive: Boolean(body), headers: { Authorization: `Bearer ${await ticket(token, state)}` } });
  }

  async send(origin, path, body, { member = 'the member', patienceMs = PATIENCE_MS, headers = {}, signal, keepalive }) {
    if (!origin) throw new Refused(0, { message: `${member} is not responding` });
    const request = body === undefined ? { headers } : { method: 'POST', body: JSON.stringify(body), headers: { ...headers, 'Content-Type': 'application/json' } };
    const timeout = AbortSignal.timeout(patienceMs);
    let answer, content;
    try {
      answer = await fetch(origin + path, { ...request, keepalive, credentials: 'include', signal: signal ? AbortSignal.any([signal, timeout]) : timeout });
      content = answer.headers.get('Content-Type')?.includes('json') ? JSON.parse(await answer.text(), exact) : {};
    } catch {
      throw new Refused(0, { message: `${member} is not responding`, not_applied: body === undefined || READS.test(path) });
    }
    if (!answer.ok) throw new Refused(answer.status, content);
    return content;
  }

  kv(command, body, member) {
    // A past revision never changes, so one member can tell it while the cluster has no majority.
    const isLocal = body.at_revision && !this.feed.serving.length;
    return this.ask(`/v1/kv/${command}`, isLocal ? { ...body, consistency: 'LOCAL' } : body, member);
  }
}
