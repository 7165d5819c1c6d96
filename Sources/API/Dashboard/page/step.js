// @ts-check
// One run of an experiment's step. It watches what the members report, and collects that as sentences.

import { listed, number, seconds } from './dom.js';

/**
 * @typedef {{ role: string, term: number, leader: string, last_log_index: number, commit_index: number }} State
 * @typedef {{ name: string, voter: boolean, follows: boolean, state: State | null }} Member
 * @typedef {{ members: Member[], leader: Member | null, majority: number, timeout: number }} Health
 * @typedef {{ name: string, words: string, time: number, event: { kind: string, term: number, peer: string, index: number } }} Told
 * @typedef {{ isApplied: boolean | null, words: string }} Write `isApplied` is null if the outcome is unknown.
 *
 * @typedef {object} Lab The faults and the observations that LabView offers.
 * @property {Health} health
 * @property {(since: number) => Told[]} events
 * @property {(name: string) => State | null} state
 * @property {(member: string, order: string, body: object) => Promise<unknown>} order
 * @property {(others: string[]) => Promise<unknown>} partition
 * @property {() => Promise<unknown>} restore
 * @property {(work: () => Promise<unknown>) => Promise<void>} run
 * @property {{ order: (order: string, name: string) => Promise<unknown> }} processes
 * @property {{ kv: (command: string, body: object, member: string) => Promise<any> }} api
 */

export const KEY = 'lab/color';
const POLL_MS = 50;
// Members send their events in batches, so those of a quorum's other members may come this much later.
const STRAGGLERS_MS = 250;

/** @param {number} ms */
export const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

/** @param {string[]} names @param {string} one @param {string} many */
export const subject = (names, one, many) => `${listed(names)} ${names.length === 1 ? one : many}`;

export class StepRun {
  began = Date.now();
  /** @type {string[]} */
  findings = [];
  isAsExpected = true;
  isAbandoned = false;

  /** @param {Lab} lab */
  constructor(lab) {
    this.lab = lab;
  }

  /** @param {string} sentence */
  say(sentence) {
    this.findings.push(sentence);
  }

  /** Reports a fact that the step has promised, or its absence. @param {unknown} holds @param {string} sentence */
  check(holds, sentence) {
    this.say(sentence);
    if (!holds) this.isAsExpected = false;
  }

  /**
   * Waits until `find` gives something. Throws `otherwise`, which ends the step, if that takes far longer than an election.
   * @template T @param {() => T} find @param {string} otherwise @returns {Promise<NonNullable<T>>}
   */
  async until(find, otherwise) {
    const deadline = Date.now() + 15_000 + 10 * this.lab.health.timeout;
    while (Date.now() < deadline && !this.isAbandoned) {
      const found = find();
      if (found) return found;
      await pause(POLL_MS);
    }
    throw new Error(otherwise);
  }

  /** The events of this kind since the step began. @param {string} kind @param {string[]} [names] */
  events(kind, names) {
    return this.lab.events(this.began).filter(({ name, event }) => event.kind === kind && (!names || names.includes(name)));
  }

  /** Waits for a member's event, and reports it. @param {string} name @param {string} kind @param {string} otherwise */
  async event(name, kind, otherwise) {
    const told = await this.until(() => this.events(kind, [name])[0], `${name} ${otherwise}.`);
    this.say(`${name} ${told.words}.`);
    return told;
  }

  /** Waits until all members follow one leader and have committed its whole log. */
  agreement() {
    return this.until(() => {
      const { leader, members } = this.lab.health;
      const state = leader?.state;
      const isAgreed = members.every((member) => member.follows && member.state && member.state.commit_index >= (state?.commit_index ?? 0));
      return state && isAgreed ? { leader: leader.name, term: state.term, index: state.commit_index } : null;
    }, 'The members do not all follow one leader.');
  }

  /** Waits for an election, reports it, and gives its winner. */
  async election() {
    const leads = (/** @type {Told} */ { name }) => name === this.lab.health.leader?.name;
    const won = await this.until(() => this.events('became_leader').findLast(leads), 'Nobody is elected.');
    await pause(STRAGGLERS_MS);
    const votes = this.events('vote_granted').filter(({ event }) => event.peer === won.name && event.term === won.event.term);
    const voters = [...new Set([won.name, ...votes.map(({ name }) => name)])].sort();
    const time = seconds(Math.max(0, won.time - this.began) / 1_000);
    this.say(`After ${time}, ${won.name} wins term ${won.event.term} with the votes of ${listed(voters)}.`);
    return won.name;
  }

  /** Sends a write to one member. @param {string} member @param {string} color @returns {Promise<Write>} */
  async write(member, color) {
    try {
      const { revision } = await this.lab.api.kv('set', { key: KEY, value: { data: color } }, member);
      return { isApplied: true, words: `${member} acknowledges “${color}” at revision ${number(revision)}.` };
    } catch (/** @type {any} */ error) {
      const cause = error.code || error.message;
      if (error.notApplied) return { isApplied: false, words: `${member} refuses “${color}” (${cause}).` };
      return { isApplied: null, words: `${member} cannot tell whether “${color}” was written (${cause}).` };
    }
  }

  /** Writes, and reports the answer. @param {string} member @param {string} color @param {boolean} shouldWork */
  async checkWrite(member, color, shouldWork) {
    const { isApplied, words } = await this.write(member, color);
    this.check(Boolean(isApplied) === shouldWork, words);
  }

  /** Reads, and reports the answer. @param {string} member @param {string} color @param {boolean} [isLocal] */
  async checkRead(member, color, isLocal = false) {
    const { value } = await this.lab.api.kv('get', { key: KEY, consistency: isLocal ? 'LOCAL' : 'LINEARIZABLE' }, member);
    this.check(value?.data === color, `A ${isLocal ? 'local ' : ''}read at ${member} gives ${value ? `“${value.data}”` : 'nothing'}.`);
  }

  /** Ends all faults, and reports how the members in `names` return. @param {string[]} names */
  async recovery(names) {
    await this.lab.restore();
    const agreed = await this.agreement();
    const followers = names.filter((name) => name !== agreed.leader).sort();
    const log = `the log up to entry ${number(agreed.index)}`;
    this.say(`${agreed.leader} leads term ${agreed.term}. ${followers.length ? subject(followers, 'has', 'have') : 'All have'} ${log}.`);
    return agreed;
  }
}
