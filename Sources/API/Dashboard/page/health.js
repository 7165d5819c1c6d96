// Judges the cluster at one moment from the reports of all members. Every view draws this one judgement: docs/use/dashboard.md has its rules.

import { count, listed } from './dom.js';

// The streams of the other members get this long to open.
const CONNECTING_MS = 1_500;
// A member's last messages to its peers may be this much newer than its last word to the page.
const LAST_MESSAGES_MS = 400;
const ARCHIVE_BEHIND_MS = 60_000;

const ROLES = { FOLLOWER: 'follower', CANDIDATE: 'candidate', PRE_CANDIDATE: 'pre-candidate', LEARNER: 'learner' };
const SLOWNESS = {
  disk: { role: 'slow disk', fact: (ms) => `has a slow disk (${ms} ms per sync)` },
  processor: { role: 'starved', fact: (ms) => `is short of processor time (it waits ${ms} ms to run)` },
};
const LOCAL_READS = 'Local reads still work but may be stale.';

const names = (members) => listed(members.map(({ name }) => name));
const say = (members, one, many) => `${names(members)} ${members.length === 1 ? one : many}`;

export class Health {
  constructor(history, time) {
    this.time = time;
    this.members = history.configuration(time).map(({ name, voter, address }) => ({ name, voter, address, ...history.record(name, time) }));
    this.answering = this.members.filter(({ state }) => state);
    this.voters = this.members.filter(({ voter }) => voter);
    this.majority = Math.floor(this.voters.length / 2) + 1;
    this.timeout = Math.max(0, ...this.answering.map(({ state }) => state.election_max_ms));
    const listening = history.listening.at(time);
    this.isUnrecorded = listening?.isOn === false;
    this.isConnecting = !listening?.isOn || (time - listening.time < CONNECTING_MS && this.answering.length < this.members.length);
    this.term = Math.max(0, ...history.lastStates(time).map(({ leader, term }) => (leader ? term : 0)));
    for (const member of this.members) member.isAlive = Boolean(member.state) || this.isOverheard(member);
    this.findLeader();
    for (const member of this.members) member.isCutOff = this.isCutOff(member);
    for (const member of this.members) [member.role, member.tone] = this.role(member);
    this.orderedCuts = history.cuts.at(time)?.pairs ?? [];
    Object.assign(this, this.verdict());
  }

  member(name) { return this.members.find((member) => member.name === name); }

  // A member may be well although this browser cannot reach it, as behind a tunnel to one port.
  isOverheard({ name, time: silentSince }) {
    return this.answering.some(({ heard, time }) => heard.get(name) > Math.max(silentSince + LAST_MESSAGES_MS, time - this.timeout));
  }

  // A member's own claim is not enough: it leads while its term is the newest and a majority follows it.
  findLeader() {
    const claimant = this.member(this.answering.find(({ state }) => state.leader && state.term === this.term)?.state.leader);
    for (const member of this.members) {
      const { state } = member;
      member.progress = claimant?.state?.members.find(({ name }) => name === member.name);
      member.isOverdue = member.progress?.last_contact_ms > this.timeout;
      member.slowness = claimant?.state?.slow_members?.find(({ name, cause }) => name === member.name && cause in SLOWNESS);
      member.follows = !member.isOverdue && (state ? state.leader === claimant?.name && state.term === this.term : member.isAlive);
    }
    this.spare = this.voters.filter(({ follows }) => follows).length - this.majority;
    // The followers of a leader out of sight cannot be counted. Without a majority it steps down by itself (dissertation 6.2).
    this.leader = claimant?.follows && (this.spare >= 0 || !claimant.state) ? claimant : null;
  }

  // Without a leader for longer than an election takes.
  isStranded({ leaderlessSince, time }) { return Boolean(leaderlessSince) && time - leaderlessSince > 2 * this.timeout; }

  isCutOff(member) {
    if (!this.leader || !member.state || member.time - member.answersSince < this.timeout) return false;
    if (!this.leader.state) return this.isStranded(member);
    // It has spoken to the page long after its last word to the leader, so it is not merely frozen.
    return member.isOverdue && member.time - (this.leader.time - member.progress.last_contact_ms) > this.timeout / 2;
  }

  isCut(a, b) {
    // A stranded voter keeps asking all voters for their votes, so they should hear it.
    const isUnheard = (from, to) => (from.isCutOff && to === this.leader) || (from.voter && to.voter && to.state && this.isStranded(from)
      && from.state.role.endsWith('CANDIDATE') && to.time - Math.max(to.heard.get(from.name) ?? 0, to.answersSince) > 2 * this.timeout);
    return this.orderedCuts.some((pair) => pair.includes(a.name) && pair.includes(b.name)) || isUnheard(a, b) || isUnheard(b, a);
  }

  role(member) {
    const { state } = member;
    if (member === this.leader) return ['★ leader', 'leader'];
    if (!state && this.isConnecting) return ['unknown', 'idle'];
    if (!state) return member.isAlive || (!member.last && !this.leader?.state) ? ['not visible', 'idle'] : ['unreachable', 'bad'];
    if (member.isCutOff) return ['cut off', 'bad'];
    if (member.slowness && member.follows) return [SLOWNESS[member.slowness.cause].role, 'warn'];
    if (state.role === 'LEADER') return [state.term < this.term ? 'deposed' : 'unconfirmed', 'warn'];
    return [ROLES[state.role] ?? state.role, this.leader && member.follows ? 'idle' : 'warn'];
  }

  // `title` names the condition, `summary` gives the facts, `advice` says what still works.
  verdict() {
    if (this.isUnrecorded) return { tone: 'idle', title: 'Not recorded', summary: 'Recording was paused while this tab was hidden', advice: '' };
    if (this.isConnecting) return { tone: 'idle', title: 'Connecting', summary: 'Connecting to the cluster …', advice: '' };
    if (!this.answering.length) {
      return { tone: 'bad', title: 'No contact', summary: 'No member is responding', advice: 'Either the cluster is down or this browser cannot reach it.' };
    }
    return this.leader ? this.verdictWithLeader() : this.verdictWithoutLeader();
  }

  // The share of the quota in use; 0 without a quota.
  get quotaUse() {
    const state = this.leader?.state ?? this.answering[0]?.state;
    return state?.quota_bytes ? state.store_bytes / state.quota_bytes : 0;
  }

  get attendance() { return `${this.answering.length} of ${count(this.members.length, 'member')} responding`; }

  verdictWithoutLeader() {
    const summary = this.answering.length < this.members.length ? `No leader; ${this.attendance}` : 'No leader';
    const areTooFew = this.voters.filter(({ isAlive, last }) => isAlive || !last).length < this.majority;
    if (!areTooFew && !this.answering.every((member) => !member.voter || this.isStranded(member))) {
      return { tone: 'warn', title: 'Electing', summary, advice: `Writes and consistent reads wait for the next leader. ${LOCAL_READS}` };
    }
    // The silent members may have a majority of their own, out of this browser's sight.
    const where = this.answering.length < this.members.length ? ` on ${names(this.answering)}` : '';
    const advice = `Writes and consistent reads fail${where} until ${this.majority} of ${count(this.voters.length, 'voter')} can reach each other. ${LOCAL_READS}`;
    return { tone: 'bad', title: 'No majority', summary, advice };
  }

  verdictWithLeader() {
    const { members, spare } = this;
    const verdict = (tone, title, facts, advice) => ({ tone, title, summary: `${this.leader.name} leads in term ${this.term}; ${facts}`, advice });
    const [following, cutOff, silent, dead, full] = [
      (one) => one.follows, (one) => one.isCutOff, (one) => !one.state, (one) => !one.isAlive, (one) => one.state?.disk_full,
    ].map((test) => members.filter(test));
    const works = `Reads and writes work. ${spare > 0 ? `The cluster can lose ${count(spare, 'voter')}.` : 'Losing a voter would cause an outage.'}`;
    if (this.quotaUse >= 1) {
      return verdict('bad', 'Store full', this.attendance, 'Reads and deletes work. Writes that grow the store fail until you delete keys or raise the quota.');
    }
    if (cutOff.length) {
      return verdict('warn', 'Partitioned', `${say(cutOff, 'is', 'are')} cut off`,
        `Reads and writes work through ${names(following)}. ${say(cutOff, 'serves', 'serve')} only local reads, which may be stale.`);
    }
    if (full.length) return verdict('warn', 'Disk full', `${say(full, 'has', 'have')} no disk space left`, 'Reads work. Writes need a majority with disk space.');
    if (dead.length && this.leader.state) return verdict('warn', 'Degraded', this.attendance, `${say(dead, 'is', 'are')} unreachable. ${works}`);
    if (silent.length) return verdict('idle', 'Partial view', this.attendance, `This browser cannot reach ${names(silent)}. Reads and writes work.`);
    if (following.length < members.length) return verdict('warn', 'Degraded', `${say(members.filter((one) => !one.follows), 'is', 'are')} not following it`, works);
    const slow = members.filter(({ slowness }) => slowness).map(({ name, slowness }) => `${name} ${SLOWNESS[slowness.cause].fact(slowness.time_ms)}`);
    if (slow.length) return verdict('warn', 'Slow member', listed(slow), 'Reads and writes work, at full speed while the other voters are a majority.');
    const archive = this.leader.state?.archive;
    if (archive?.lag_ms > ARCHIVE_BEHIND_MS + (archive?.interval_ms ?? 0) || (archive?.lag_ms && archive.problem)) {
      return verdict('warn', 'Archive behind', this.attendance, 'Reads and writes work. A restore from the archive would lack the latest writes.');
    }
    if (archive?.problem) return verdict('warn', 'Archive failing', this.attendance, `Reads and writes work. The archive reports: ${archive.problem}`);
    return verdict('good', 'Healthy', members.length > 1 ? `all ${members.length} members responding` : 'it is the only member', works);
  }
}
