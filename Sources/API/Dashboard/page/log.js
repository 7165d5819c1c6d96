// The members' logs as a grid: a column an index, a row a member.

import { brief, holdsSecret, kindOf } from './console.js';
import { $, h, moment, number, termColour, text } from './dom.js';
import { masked } from './secret.js';
import { quoted, shown } from './value.js';

const COLUMNS = 24;
// How often a member whose log has grown is asked for its end.
const EVERY_MS = 400;
// While another view is open.
const SELDOM_MS = 2_000;

export class LogView {
  hasPast = true;

  constructor(history, feed, api) {
    Object.assign(this, { history, feed, api });
    this.asked = new Map();
    this.have = new Map();
    this.runs = new Map();
    this.drawn = new Map(); // table → what it shows, and how wide its frame was
    this.chosen = null;
    this.fetchedAt = 0;
    // Recorded also while another view is open, so that there is something to go back to.
    setInterval(() => this.fetchAll(), EVERY_MS);
  }

  fetchAll() {
    const now = Date.now();
    if (document.hidden || (this.isHidden && now - this.fetchedAt < SELDOM_MS)) return;
    this.fetchedAt = now;
    // Under load the members' states are many entries apart. Asking all for the same entries keeps their rows side by side.
    const end = Math.max(...this.feed.serving.map((name) => this.feed.state(name).last_log_index));
    for (const name of this.feed.reachable) {
      const state = this.feed.state(name);
      if (this.asked.get(name)) continue;
      const stamp = `${state.term} ${state.last_log_index} ${state.durable_index} ${state.applied_index} ${this.isHidden}`;
      if (this.have.get(name) === stamp) continue;
      this.asked.set(name, true);
      this.fetchTail(name, state, state.has_quorum ? end : state.last_log_index).then((entries) => {
        this.have.set(name, stamp);
        this.history.addLog(name, entries, now);
      }).catch((error) => this.have.set(name, error.status === 403 ? stamp : null)).finally(() => this.asked.set(name, false));
    }
  }

  // A response covers about 1 MiB of log, so large entries take several requests. Committed entries are fetched only once.
  async fetchTail(name, state, end) {
    const from = Math.max(state.first_log_index, end - COLUMNS + 1), last = Math.min(end, state.last_log_index);
    const known = this.runs.get(name) === state.run_id ? this.history.log(name, Infinity) : [];
    const found = new Map(known.filter(({ committed, index }) => committed && index > end - COLUMNS).map((entry) => [entry.index, entry]));
    for (let index = from; index <= Math.max(from, last); index += 1) {
      if (found.has(index)) continue;
      const { entries } = await this.api.ask(`/v1/cluster/log?from_index=${index}&limit=${from + COLUMNS + 8 - index}`, undefined, name);
      if (!entries.length) break;
      for (const entry of entries) found.set(entry.index, entry);
      // In the background, skip ahead to the newest entry to spare the member's disk.
      index = Math.max(index, entries.at(-1).index, this.isHidden ? last - 1 : 0);
    }
    this.runs.set(name, state.run_id);
    return [...found.values()].sort((a, b) => a.index - b.index);
  }

  opened() { this.drawn.clear(); }

  get isHidden() { return $('#view-log').hidden && $('#view-lab').hidden; }

  draw(health) {
    const rows = this.drawGrid($('#logs'), health);
    if (rows) this.list(rows.find(({ name }) => name === health.leader?.name) ?? rows.find(({ state }) => state) ?? rows[0]);
  }

  // Gives the rows if they have changed.
  drawGrid(table, health) {
    const rows = health.members.map((member) => ({ ...member, entries: this.history.log(member.name, health.time) }));
    const leader = health.leader?.state;
    const end = Math.max(0, ...rows.flatMap(({ entries }) => entries.map(({ index }) => index)));
    const begin = Math.max(1, end - COLUMNS + 1);
    const stamp = JSON.stringify([innerWidth, begin, end, this.chosen, rows.map(({ name, state, last, entries }) => [
      name, Boolean(state), last?.commit_index, entries.at(-1)?.index, entries.at(-1)?.term, entries.at(-1)?.committed_at_ms, entries[0]?.index, entries.length]),
      leader?.members.map((member) => [member.match_index, member.next_index])]);
    const frame = table.parentElement, before = this.drawn.get(table);
    if (stamp === before?.stamp) return null;
    this.drawn.set(table, { stamp, width: frame.clientWidth });
    const columns = Array.from({ length: end ? end - begin + 2 : 0 }, (_, place) => begin + place);
    const isAtEnd = frame.scrollLeft + frame.clientWidth >= frame.scrollWidth - 4 || before?.width !== frame.clientWidth;
    const focused = document.activeElement?.dataset?.entry;
    table.tHead.replaceChildren(h('tr', {}, h('td', {}), ...columns.map((index) => h('th', { scope: 'col', title: number(index) }, index < 10_000 ? String(index) : `…${String(index).slice(-3)}`))));
    table.tBodies[0].replaceChildren(...rows.map((row) => this.row(row, columns, leader)));
    // Where there is no room for all of them, the newest are what one looks for.
    if (isAtEnd) frame.scrollLeft = frame.scrollWidth;
    if (focused) $(`[data-entry="${focused}"]`, table)?.focus();
    return rows;
  }

  list({ name, last, entries = [] } = {}) {
    text($('#newest caption'), name ? `Newest entries on ${name}` : '');
    $('#newest tbody').replaceChildren(...[...entries].reverse().map((entry) => {
      const id = `${name}-${entry.index}`;
      return h('tr', { class: id === this.chosen ? 'chosen' : null, onpointerup: () => this.open(id, name, entry, entry.index <= last.commit_index) },
        h('td', { class: 'n' }, number(entry.index)), h('td', { class: 'n' }, number(entry.term)), h('td', {}, entry.committed_at_ms ? moment(entry.committed_at_ms) : '–'),
        h('td', {}, entry.operations ? h('code', {}, brief(entry)) : h('span', { class: 'quiet' }, `${kindOf(entry)} ${brief(entry)}`)));
    }));
  }

  row({ name, state, last, entries }, columns, leader) {
    const byIndex = new Map(entries.map((entry) => [entry.index, entry]));
    const seen = leader?.name === name ? null : leader?.members.find((member) => member.name === name);
    const row = h('tr', { class: state ? '' : 'gone' }, h('th', { scope: 'row' }, leader?.name === name ? `★ ${name}` : name));
    const isBehind = last?.last_log_index < columns[0] && !byIndex.has(columns[0]);
    row.append(...isBehind ? [h('td', { colspan: columns.length, class: 'behind' }, `Log ends at entry ${number(last.last_log_index)}`)] : columns.map((index) => {
      const entry = byIndex.get(index);
      const marks = `${Math.min(seen?.match_index, columns.at(-2)) === index ? '✓' : ''}${seen?.next_index === index ? '›' : ''}`;
      return h('td', {}, entry ? this.cell(name, entry, last) : null, h('span', { class: 'mark' }, marks));
    }));
    return row;
  }

  cell(name, entry, last) {
    const isCommitted = entry.index <= (last?.commit_index ?? 0);
    const id = `${name}-${entry.index}`;
    const words = `${name}: entry ${entry.index}, term ${entry.term}, ${isCommitted ? 'committed' : 'not committed'}`;
    const button = h('button', {
      class: isCommitted ? '' : 'open', title: words, 'aria-label': words, 'data-entry': id, 'aria-pressed': this.chosen === id ? 'true' : 'false',
      onclick: () => this.open(id, name, entry, isCommitted),
    }, String(entry.term));
    button.style.setProperty('--term', termColour(entry.term));
    return button;
  }

  open(id, name, entry, isCommitted) {
    this.chosen = id;
    text($('#lab-entry'), `Entry ${number(entry.index)} on ${name}: ${entry.operations ? '' : kindOf(entry)} ${brief(entry)}`);
    const operation = (one) => {
      const content = one.data ?? one.suffix ?? one.item ?? one.payload;
      return `${one.operation} ${shown(one.key ?? one.queue ?? '')} ${one.list ? `[${one.list.map(quoted)}]` : content === undefined ? '' : shown(content)}`
        + (one.size ? ` … (${number(one.size)} bytes)` : '') + (one.at_revision ? `--at ${one.at_revision}` : '');
    };
    const otherwise = (entry.otherwise ?? []).map(operation);
    const lines = entry.members ? entry.members.map((member) => `${member.name} at ${member.address}${member.voter ? '' : ', a learner'}${member.priority ? `, priority ${member.priority}` : ''}`)
      : entry.delta ? [brief(entry)] : [...(entry.compare ?? []).map(comparison), ...(entry.operations ?? []).map(operation), ...(otherwise.length ? ['else', ...otherwise] : [])];
    $('#entry').replaceChildren(
      h('h2', {}, `Entry ${number(entry.index)} on ${name}`),
      h('p', {}, `Term ${number(entry.term)}, ${kindOf(entry)}${entry.transaction ? ' (a transaction)' : ''}, `
        + `${isCommitted ? 'committed' : 'not committed'}${entry.committed_at_ms ? ` at ${moment(entry.committed_at_ms)}` : ''}, ${number(entry.size)} bytes.`),
      ...(lines.length ? [masked([entry.compare, entry.operations, entry.otherwise].some((all) => all?.some(holdsSecret)), () => h('pre', {}, lines.join('\n')))] : []));
    $('#entry').scrollIntoView({ block: 'nearest' });
  }
}

// What a transaction asks of a key before it does anything.
function comparison({ key, start, end, relation, data, items, ...numbers }) {
  const keys = key === undefined ? `${shown(start)} … ${end === undefined ? '' : shown(end)}` : shown(key);
  const [target, wanted] = data !== undefined ? ['value', shown(data)] : items !== undefined ? ['value', `a list of ${number(items)}`]
    : Object.entries(numbers)[0];
  return `if ${keys}: ${target} ${relation} ${wanted}`;
}
