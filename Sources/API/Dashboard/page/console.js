// Commands in a queue: submitted one after the other, or all as one transaction.

import { $, attribute, h, number } from './dom.js';
import { digits } from './feed.js';
import { MASK, isSecret, masked } from './secret.js';
import { quoted, shown, typed } from './value.js';

const words = (value) => (value === undefined ? '(nil)' : value.list ? JSON.stringify(value.list) : quoted(value.data));
const items = (input) => input.split(/\s+/).filter(Boolean);

// Beyond 2^53, only the digits themselves are exact.
function amount(text) {
  if (!/^-?\d+$/.test(text)) throw Object.assign(new Error('The amount must be an integer.'), { notApplied: true });
  return Number.isSafeInteger(Number(text)) ? Number(text) : JSON.rawJSON(String(BigInt(text)));
}

// What each command needs, how it is asked, and how its answer reads.
const COMMANDS = {
  ping: { help: 'Checks that the member responds.', body: () => ({}), read: (answer) => answer.message },
  get: { key: true, help: 'Returns the value of a key.', body: ({ key }) => ({ key }), read: (answer) => words(answer.value) },
  'get local': {
    key: true, alone: true, api: 'get', help: "Reads this member's local copy. Works without a majority, but may be stale.",
    body: ({ key }) => ({ key, consistency: 'LOCAL' }), read: (answer) => words(answer.value),
  },
  set: { key: true, value: true, help: 'Sets a key to a string.', body: ({ key, value }) => ({ key, value: { data: value } }), read: () => 'OK' },
  'set list': {
    key: true, value: true, api: 'set', help: 'Sets a key to a list of space-separated items.',
    body: ({ key, value }) => ({ key, value: { list: items(value) } }), read: () => 'OK',
  },
  strln: { key: true, api: 'strlen', help: 'Returns the length in bytes, or the number of items in a list.', body: ({ key }) => ({ key }), read: (answer) => number(answer.length) },
  del: { key: true, api: 'delete', help: 'Deletes a key and returns its previous value.', body: ({ key }) => ({ key }), read: (answer) => words(answer.previous) },
  append: { key: true, value: true, help: 'Appends text to a string.', body: ({ key, value }) => ({ key, suffix: value }), read: (answer) => `OK, length ${number(answer.length)}` },
  'append item': {
    key: true, value: true, api: 'append', help: 'Appends one item to a list.', body: ({ key, value }) => ({ key, item: value }),
    read: (answer) => `OK, ${number(answer.length)} items`,
  },
  increment: {
    key: true, value: true, help: 'Adds the value, or 1, to a counter, and returns the sum.',
    body: ({ key, value }) => ({ key, by: amount(value.trim() || '1') }), read: (answer) => digits(answer.value),
  },
  keys: {
    key: 'Prefix', optional: true, help: 'Lists keys in byte order, optionally by prefix.', body: ({ key }) => (key === '' ? {} : { prefix: key }),
    read: (answer) => (answer.keys.map(shown).join('\n') || '(none)') + (answer.more ? '\n…' : ''),
  },
  request_log: { alone: true, help: "Shows the last 100 entries in the member's log.", read: (answer) => `${number(answer.entries.length)} entries, below` },
};

export class ConsoleView {
  constructor(history, feed, api) {
    Object.assign(this, { history, feed, api });
    this.queue = [];
    this.isBusy = false;
    this.form = $('#command');
    const { command } = this.form.elements;
    command.append(...Object.keys(COMMANDS).map((name) => h('option', { value: name }, name)));
    command.addEventListener('change', () => this.fit());
    this.form.addEventListener('submit', (event) => { event.preventDefault(); this.add(); });
    $('#submit').addEventListener('click', () => this.submit());
    $('#transact').addEventListener('click', () => this.transact());
    $('#clear').addEventListener('click', () => { this.queue = []; this.list(); });
    this.fit();
    this.list();
  }

  draw() {
    const { member } = this.form.elements;
    const names = this.history.names.join();
    if (names !== this.names) {
      const before = member.value;
      this.names = names;
      member.replaceChildren(...this.history.names.map((name) => h('option', { value: name }, name)));
      if (this.history.names.includes(before)) member.value = before;
    }
    for (const option of member.options) {
      const label = this.feed.isHeard(option.value) ? option.value : `${option.value} (unreachable)`;
      if (option.textContent !== label) option.textContent = label;
    }
  }

  fit() {
    const { command, key, value } = this.form.elements;
    const { help, key: needsKey, value: needsValue, optional } = COMMANDS[command.value];
    key.disabled = !needsKey;
    key.required = Boolean(needsKey) && !optional;
    value.disabled = !needsValue;
    $('#command-help').textContent = help;
  }

  add() {
    const { member, command, key, value } = this.form.elements;
    const kind = COMMANDS[command.value];
    const given = { key: key.disabled ? '' : typed(key.value), value: value.disabled ? '' : value.value };
    this.queue.push({
      member: member.value, command: command.value, given, state: 'waits', result: '',
      label: [command.value, kind.key ? key.value : '', kind.value ? value.value : ''].filter((part) => part !== '').join(' '),
    });
    this.list();
    (key.disabled ? command : key).focus();
  }

  list() {
    $('#queue').replaceChildren(...this.queue.map((item) => h('li', {},
      h('div', { class: 'line' }, h('span', {}, h('code', {}, item.label), ' ', h('span', { class: 'quiet' }, `on ${item.member}`)),
        h('button', { class: 'small subtle', 'aria-label': `Remove ${item.label}`, disabled: this.isBusy, onclick: () => this.remove(item) }, 'Remove')),
      item.result === '' ? null : masked(item.isSecret, () => h('pre', { class: item.state }, item.result)))));
    const waiting = this.queue.filter(({ state }) => state === 'waits').length;
    $('#queue-note').textContent = waiting ? `${waiting} waiting.` : '';
    attribute($('#submit'), 'disabled', this.isBusy || !waiting);
    const inTransaction = this.queue.filter(({ state, command }) => state === 'waits' && !COMMANDS[command].alone).length;
    attribute($('#transact'), 'disabled', this.isBusy || !waiting || inTransaction !== waiting);
    attribute($('#clear'), 'disabled', this.isBusy || !this.queue.length);
  }

  remove(item) {
    this.queue = this.queue.filter((other) => other !== item);
    this.list();
  }

  async busy(total, work) {
    this.isBusy = true;
    const bar = $('#progress');
    bar.hidden = false;
    bar.max = total;
    bar.value = 0;
    this.list();
    try {
      await work(() => { bar.value += 1; this.list(); });
    } finally {
      this.isBusy = false;
      bar.hidden = true;
      this.list();
    }
  }

  submit() {
    const waiting = this.queue.filter(({ state }) => state === 'waits');
    return this.busy(waiting.length, async (done) => {
      for (const item of waiting) {
        const kind = COMMANDS[item.command];
        try {
          const answer = item.command === 'request_log' ? await this.log(item.member)
            : await this.api.kv(kind.api ?? item.command, kind.body(item.given), item.member);
          this.succeed(item, answer);
        } catch (error) {
          // Later commands may depend on this one, so they stay in the queue.
          this.fail(item, error);
          break;
        }
        done();
      }
    });
  }

  transact() {
    const waiting = this.queue.filter(({ state }) => state === 'waits');
    return this.busy(1, async (done) => {
      try {
        const operations = waiting.map(({ command, given }) => ({ [COMMANDS[command].api ?? command]: COMMANDS[command].body(given) }));
        const { results } = await this.api.kv('transact', { operations }, waiting[0].member);
        for (const [place, item] of waiting.entries()) this.succeed(item, Object.values(results[place])[0]);
      } catch (error) {
        for (const item of waiting) this.fail(item, error);
      }
      done();
    });
  }

  settle(item, state, result) { Object.assign(item, { state, result }); }

  succeed(item, answer) {
    const value = answer.value ?? answer.previous;
    item.isSecret = Boolean(value) && isSecret(item.given.key, value.data);
    this.settle(item, 'good', COMMANDS[item.command].read(answer));
  }

  fail(item, error) {
    this.settle(item, 'bad', error.notApplied ? error.message : `${error.message} (it may or may not have been applied)`);
  }

  async log(member) {
    const { last_log_index: last } = await this.api.ask('/v1/cluster/status', undefined, member);
    const answer = { entries: [] };
    // Large entries take several requests.
    for (let from = Math.max(1, last - 99); from <= last;) {
      const { entries } = await this.api.ask(`/v1/cluster/log?from_index=${from}&limit=${last - from + 1}`, undefined, member);
      answer.entries.push(...entries);
      from = (entries.at(-1)?.index ?? last) + 1;
    }
    $('#log-result').hidden = false;
    $('#log-result caption').textContent = `Raft log on ${member}`;
    $('#log-result tbody').replaceChildren(...answer.entries.map((entry) => h('tr', {}, h('td', { class: 'n' }, number(entry.index)),
      h('td', { class: 'n' }, number(entry.term)), h('td', {}, kindOf(entry)), h('td', {}, brief(entry)),
      h('td', {}, entry.committed ? 'yes' : 'not yet'))));
    return answer;
  }
}

const clip = (line) => (line.length > 40 ? `${line.slice(0, 40)}…` : line);

export const kindOf = (entry) => entry.kind.toLowerCase().replaceAll('_', ' ');

// Of a logged operation or comparison.
export const holdsSecret = (one) => (one.data ?? one.list ?? one.suffix ?? one.item) !== undefined && isSecret(one.key ?? one.start, one.data);

// An entry in a line.
export function brief(entry) {
  if (entry.members) return entry.members.map(({ name, voter, priority }) => `${name}${voter ? '' : ' (learner)'}${priority ? ` (priority ${priority})` : ''}`).join(', ');
  if (entry.delta) return `if …; set ${shown(entry.delta.key)} (${entry.delta.value_size} bytes, as a delta of revision ${entry.delta.base_revision})`;
  const lines = (entry.operations ?? []).map((one) => [
    one.operation, shown(one.key ?? one.queue ?? ''),
    holdsSecret(one) ? MASK : one.data !== undefined ? clip(quoted(one.data)) : one.list ? clip(`[${one.list.map(quoted)}]`) : one.suffix !== undefined ? clip(quoted(one.suffix))
      : one.item !== undefined ? clip(quoted(one.item)) : '',
  ].filter(Boolean).join(' '));
  if (entry.compare) lines.unshift('if …');
  return lines.length > 3 ? `${lines.slice(0, 3).join('; ')}; … (${lines.length})` : lines.join('; ');
}
