// The members on a ring: role, term, election timer, votes, links, and the messages between them.

import { attribute, s, termColour, text } from './dom.js';

const RADIUS = 190, BODY = 46;
// Room around a member's centre for its timer and its role.
const ROOM = BODY + 48;
// How long a message is seen to fly; in truth it takes well under a millisecond.
const FLIGHT_MS = 450;
const MOST_FLIGHTS = 150;

const calm = matchMedia('(prefers-reduced-motion: reduce)');

const CLASSES = {
  Heartbeat: 'heartbeat', AppendEntries: 'entries', InstallSnapshot: 'entries', AppendEntriesResponse: 'answer',
  ReadIndex: 'heartbeat', ReadIndexResponse: 'answer',
};

function place(number, count) {
  const angle = 2 * Math.PI * number / count - (count === 2 ? Math.PI : Math.PI / 2);
  const radius = count === 1 ? 0 : RADIUS * Math.max(1, count / 6);
  return { x: 1.1 * radius * Math.cos(angle), y: radius * Math.sin(angle) };
}

function buildMember(name, { x, y }, count) {
  const parts = {
    halo: s('circle', { class: 'halo', r: BODY + 9 }), arc: s('circle', { class: 'arc', r: BODY + 9, transform: 'rotate(-90)', pathLength: 100 }),
    body: s('circle', { class: 'body', r: BODY }),
    // Long names mostly differ at their end.
    name: s('text', { class: name.length > 4 ? 'name long' : 'name', y: -9 }, name.length > 8 ? `…${name.slice(-7)}` : name),
    term: s('text', { class: 'term', y: 15 }), role: s('text', { class: 'role', y: y < -1 ? -BODY - 30 : BODY + 30 }),
    votes: s('g', {}, Array.from({ length: count }, (_, other) => s('circle', { r: 3.5, cx: 10 * (other - (count - 1) / 2), cy: 33 }))),
  };
  return { x, y, ...parts, group: s('g', { transform: `translate(${x} ${y})` }, s('title', {}, name), Object.values(parts)) };
}

export class Ring {
  // With `choose`, each member is a button that passes its name.
  constructor(svg, history, choose) { Object.assign(this, { svg, history, choose }); }

  draw(health, chosen) {
    this.health = health;
    const names = health.members.map(({ name }) => name);
    if (names.join() !== this.names?.join()) this.build(names);
    for (const member of health.members) this.drawMember(member);
    if (this.choose) for (const [name, { group }] of this.nodes) attribute(group, 'aria-pressed', String(name === chosen));
    for (const { pair, group } of this.links) {
      const [a, b] = pair.map((name) => health.member(name));
      attribute(group, 'class', !a.isAlive || !b.isAlive ? 'link dead' : health.isCut(a, b) ? 'link cutlink' : 'link');
    }
  }

  build(names) {
    this.names = names;
    this.nodes = new Map(names.map((name, number) => [name, buildMember(name, place(number, names.length), names.length)]));
    if (this.choose) for (const [name, { group }] of this.nodes) this.makeButton(group, name);
    this.links = names.flatMap((a, number) => names.slice(number + 1).map((b) => {
      const from = this.nodes.get(a), to = this.nodes.get(b);
      const cross = s('g', { class: 'cross', transform: `translate(${(from.x + to.x) / 2} ${(from.y + to.y) / 2})` },
        s('title', {}, `The link between ${a} and ${b} is cut`), s('circle', { r: 13 }), s('path', { d: 'M-5-5 5 5M-5 5 5-5' }));
      return { pair: [a, b], group: s('g', {}, s('line', { x1: from.x, y1: from.y, x2: to.x, y2: to.y }), cross) };
    }));
    this.sky = s('g');
    const nodes = [...this.nodes.values()];
    const side = Math.max(RADIUS, ...nodes.map(({ x }) => x)) + ROOM, top = Math.min(0, ...nodes.map(({ y }) => y)) - ROOM;
    attribute(this.svg, 'viewBox', `${-side} ${top} ${2 * side} ${Math.max(0, ...nodes.map(({ y }) => y)) + ROOM - top}`);
    this.svg.replaceChildren(...this.links.map(({ group }) => group), this.sky, ...nodes.map(({ group }) => group));
  }

  makeButton(group, name) {
    for (const [key, value] of Object.entries({ role: 'button', tabindex: 0, 'aria-label': name })) attribute(group, key, value);
    group.addEventListener('click', () => this.choose(name));
    group.addEventListener('keydown', (event) => {
      if (event.key !== 'Enter' && event.key !== ' ') return;
      event.preventDefault();
      this.choose(name);
    });
  }

  drawMember({ name, state, last, role, tone }) {
    const node = this.nodes.get(name);
    attribute(node.group, 'class', state ? 'member' : 'member gone');
    attribute(node.group, 'data-tone', tone);
    node.body.style.fill = state ? termColour(state.term) : '';
    text(node.term, last ? `term ${last.term}` : '');
    text(node.role, (!state && this.history.processState(name, this.health.time)) || role);
    const waits = state && state.role !== 'LEADER' && state.role !== 'LEARNER';
    attribute(node.arc, 'stroke-dasharray', `${waits ? 100 * state.timer_ms / state.election_max_ms : 0} 100`);
    this.drawVotes(node, name, state, this.health.time);
  }

  drawVotes(node, name, state, time) {
    const events = this.history.events(name, time - 3_000, time);
    const began = events.findLastIndex(({ event }) => event.kind === 'campaign' || event.kind === 'pre_campaign');
    const isOpen = state && began >= 0 && (state.role.endsWith('CANDIDATE') || time - events[began].time < 1_200);
    attribute(node.votes, 'visibility', isOpen ? 'visible' : 'hidden');
    if (!isOpen) return;
    const granted = new Set([name]);
    for (const { event } of events.slice(began)) if (event.kind === 'vote_received' && event.granted) granted.add(event.peer);
    for (const [number, other] of this.names.entries()) {
      attribute(node.votes.children[number], 'class', granted.has(other) ? 'ballot granted' : 'ballot');
    }
  }

  // Only messages whose arrival the receiver has reported: a sender cannot know what was lost.
  flying(time) {
    const { health } = this;
    return health.answering.flatMap((to) => this.history.events(to.name, time - FLIGHT_MS, time).filter(({ event }) => {
      const from = health.member(event.peer);
      return event.kind === 'received' && from?.isAlive && from !== to && !health.isCut(from, to);
    })).slice(-MOST_FLIGHTS);
  }

  drawFlights(time) {
    const flying = calm.matches ? [] : this.flying(time);
    while (this.sky.children.length < flying.length) this.sky.append(s('circle', {}, s('title')));
    for (const [number, dot] of [...this.sky.children].entries()) {
      const flight = flying[number];
      attribute(dot, 'visibility', flight ? 'visible' : 'hidden');
      if (!flight) continue;
      const { event, name } = flight;
      const part = (time - flight.time) / FLIGHT_MS;
      const from = this.nodes.get(event.peer), to = this.nodes.get(name);
      // Two directions, two lanes.
      const dx = to.x - from.x, dy = to.y - from.y, length = Math.hypot(dx, dy);
      attribute(dot, 'cx', (from.x + dx * part - 9 * dy / length).toFixed(1));
      attribute(dot, 'cy', (from.y + dy * part + 9 * dx / length).toFixed(1));
      attribute(dot, 'r', event.entries || !CLASSES[event.message] ? 6.5 : 4);
      attribute(dot, 'class', `flight ${CLASSES[event.message] ?? 'vote'}${event.granted === false ? ' no' : ''}`);
      text(dot.firstChild, `${event.message} from ${event.peer} to ${name}`);
    }
  }
}
