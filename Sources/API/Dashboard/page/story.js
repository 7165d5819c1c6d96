// The list of what happened: the members' events and the changes in the cluster's health, as sentences.

import { count, h, moment, number } from './dom.js';
import { Timeline } from './history.js';

const SHOWN = 500;
// A sentence that comes again within this time is counted, not listed again.
const FOLD_MS = 60_000;

// Routine work, and events that only echo another member's.
const UNTOLD = new Set([
  'sent', 'received', 'appended', 'durable', 'committed', 'skipped', 'conflict', 'ignored', 'progress', 'read_round', 'vote_received',
  'became_follower', 'configuration_adopted', 'election_timed_out',
]);

const reason = ({ text }) => text.slice(text.indexOf(': ') + 2);

// What follows the member's name. Other events keep the member's own words.
const SENTENCES = {
  pre_campaign: () => 'has no leader and starts a pre-vote',
  campaign: ({ term }) => `starts an election for term ${term}`,
  vote_granted: ({ peer, pre_vote: isPreVote }) => (isPreVote ? null : `votes for ${peer}`),
  vote_refused: (event) => `refuses to vote for ${event.peer} (${reason(event)})`,
  became_leader: ({ term }) => `becomes leader in term ${term}`,
  stepped_down: (event) => `steps down (${reason(event)})`,
  transfer_started: ({ peer }) => `transfers leadership to ${peer}`,
  truncated: ({ index }) => `truncates uncommitted entries from index ${number(index)}`,
  compacted: () => 'compacts its log after a snapshot',
  sending_snapshot: ({ peer }) => `sends a snapshot to ${peer}, which is too far behind`,
  installed: () => 'catches up from a snapshot',
};
const TONES = { became_leader: 'good', space_returned: 'good', stepped_down: 'warn', truncated: 'warn', disk_full: 'bad' };

// Members remember events from earlier days.
function day(time) {
  const date = new Date(time);
  return date.toDateString() === new Date().toDateString() ? '' : `${date.toLocaleDateString('en', { month: 'short', day: 'numeric' })} `;
}

export function fold(records) {
  const rows = [], open = new Map();
  let connections;
  for (const record of records) {
    if (record.kind === 'connection') {
      // The first loss gets a line of its own. All that follow belong to it, whichever members they are about.
      const isNews = !connections || record.time - connections.until >= FOLD_MS || (record.tone === 'warn' && connections.tone !== 'warn');
      if (isNews) connections = { ...record, times: 0, isConnection: true };
      if (isNews) rows.push(connections);
      Object.assign(connections, { times: connections.times + 1, until: record.time });
      continue;
    }
    const sentence = `${record.name} ${record.words}`;
    // A recovery ends an episode: the same trouble afterwards is news.
    if (record.tone === 'good' || record.isRecalled) open.clear();
    const row = open.get(sentence);
    if (row && record.time - row.until < FOLD_MS) {
      Object.assign(row, { times: row.times + 1, until: record.time });
    } else {
      rows.push({ ...record, times: 1, until: record.time });
      open.set(sentence, rows.at(-1));
    }
  }
  return rows;
}

export class Story {
  constructor() {
    this.told = new Timeline(5_000, Infinity);
    this.cutOff = new Set();
  }

  hear(name, event, time) {
    if (UNTOLD.has(event.kind)) return;
    const words = SENTENCES[event.kind] ? SENTENCES[event.kind](event) : event.text;
    if (words) this.told.add({ time, name, words, tone: TONES[event.kind] ?? 'idle', event, heardAt: Date.now() });
  }

  // The members' own events that have arrived since `time`.
  heardSince(time) { return this.told.records.filter(({ heardAt }) => heardAt >= time); }

  recall(name, memory, since, until) {
    for (const { time_ms: wallMs, kind, text: words, warning } of memory?.events ?? []) {
      const time = wallMs + memory.offset;
      if (time > since && time <= until) this.told.add({ time, name, words, kind, tone: warning ? 'warn' : 'idle', isRecalled: true });
    }
  }

  // Tells how `health` differs from the last one. No member reports its own death.
  observe(health) {
    if (health.isConnecting) return;
    const tell = (name, words, tone, time = health.time) => this.told.add({ time, name, words, tone });
    const before = this.before ?? health;
    this.before = health;
    for (const { name } of before.members) if (!health.member(name)) tell(name, 'leaves the cluster', 'warn');
    for (const { name, state, time, isCutOff, follows } of health.members) {
      const was = before.member(name);
      if (!was) tell(name, 'joins the cluster', 'good');
      else if (was.state && !state) tell(name, 'stops responding', 'bad', time);
      else if (was.last && !was.state && state) tell(name, state.run_id === was.last.run_id ? 'responds again' : 'is back after a restart', 'good', time);
      if (isCutOff && !this.cutOff.has(name)) tell(name, 'is cut off from the leader', 'bad');
      if (isCutOff) this.cutOff.add(name);
      else if (health.leader && follows && this.cutOff.delete(name)) tell(name, 'reconnects to the leader', 'good');
    }
    const isStopped = health.condition === 'no_majority' || (Boolean(this.isStopped) && !health.leader);
    if (isStopped && !this.isStopped) tell('The cluster', 'has no majority: writes fail', 'bad');
    if (!isStopped && this.isStopped) tell('The cluster', 'has a majority again', 'good');
    this.isStopped = isStopped;
  }

  draw(time, list) {
    const records = this.told.between(0, time);
    const stamp = `${records.length} ${records.at(-1)?.time}`;
    if (stamp === list.dataset.drawn) return;
    list.dataset.drawn = stamp;
    const repeats = ({ times, until, isConnection }) => `${isConnection ? count(times, 'connection change') : `${number(times)} times`}, until ${moment(until)}`;
    list.replaceChildren(...fold(records).slice(-SHOWN).reverse().map((row) => h('li', { 'data-tone': row.tone },
      h('time', {}, day(row.time), moment(row.time)),
      h('span', {}, h('b', {}, row.name), ` ${row.words} `, row.times > 1 ? h('span', { class: 'badge' }, repeats(row)) : null))));
  }
}
