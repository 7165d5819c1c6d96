// The cluster at one moment, from the reports of all members. The verdict is the members' own (HealthCheck.swift): the page only picks the
// one that counts, and adds what it alone can see.

import { listed } from './dom.js';

// The streams of the other members get this long to open.
const CONNECTING_MS = 1_500;
// A member's last messages to its peers may be this much newer than its last word to the page.
const LAST_MESSAGES_MS = 400;

const ROLES = { FOLLOWER: 'follower', CANDIDATE: 'candidate', PRE_CANDIDATE: 'pre-candidate', LEARNER: 'learner' };
const SLOWNESS = { disk: 'slow disk', processor: 'starved' };
const TONES = { healthy: 'good', degraded: 'warn', down: 'bad' };
const CONDITION_TONES = { electing: 'warn', store_full: 'bad', rival: 'bad' };

const names = (members) => listed(members.map(({ name }) => name));
const say = (members, one, many) => `${names(members)} ${members.length === 1 ? one : many}`;

// The verdict while the member that served the page refuses it, and no other member is heard.
export function notServing({ message, diagnosis }) {
  return { tone: 'bad', title: 'Not serving', summary: `${location.host}: ${diagnosis?.explanation || message}`, advice: '' };
}

export class Health {
  constructor(history, time) {
    this.time = time;
    this.members = history.configuration(time).map(({ name, voter, address, priority = 0 }) => ({ name, voter, address, priority, ...history.record(name, time) }));
    this.answering = this.members.filter(({ state }) => state);
    this.voters = this.members.filter(({ voter }) => voter);
    this.majority = Math.floor(this.voters.length / 2) + 1;
    this.timeout = Math.max(0, ...this.answering.map(({ state }) => state.election_max_ms));
    const listening = history.listening.at(time);
    this.isUnrecorded = listening?.isOn === false;
    this.isConnecting = !listening?.isOn || (time - listening.time < CONNECTING_MS && this.answering.length < this.members.length);
    this.term = Math.max(0, ...history.lastStates(time).map(({ leader, term }) => (leader ? term : 0)));
    for (const member of this.members) member.isAlive = Boolean(member.state) || this.isOverheard(member);
    for (const member of this.members) member.wantsSignIn = history.wantSignIn.has(member.name);
    this.findLeader();
    for (const member of this.members) member.isCutOff = this.isCutOff(member);
    for (const member of this.members) [member.role, member.tone] = this.role(member);
    this.orderedCuts = history.cuts.at(time)?.pairs ?? [];
    this.refusal = history.refusals.at(time)?.refusal;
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
    if (!state && member.wantsSignIn) return ['sign-in required', 'warn'];
    if (!state && this.answering.some((other) => other.state.members.some((peer) => peer.name === member.name && peer.not_serving))) {
      return ['not taking part', 'bad'];
    }
    if (!state) return member.isAlive || (!member.last && !this.leader?.state) ? ['not visible', 'idle'] : ['unreachable', 'bad'];
    if (member.isCutOff) return ['cut off', 'bad'];
    if (member.slowness && member.follows) return [SLOWNESS[member.slowness.cause], 'warn'];
    if (state.role === 'LEADER') return [state.term < this.term ? 'deposed' : 'unconfirmed', 'warn'];
    return [ROLES[state.role] ?? state.role, this.leader && member.follows ? 'idle' : 'warn'];
  }

  // `title` names the condition, `summary` gives the facts, `advice` says what still works and what to do.
  verdict() {
    if (this.isUnrecorded) return { tone: 'idle', title: 'Not recorded', summary: 'Recording was paused while this tab was hidden', advice: '' };
    if (this.refusal && !this.answering.length) return notServing(this.refusal);
    if (this.isConnecting) return { tone: 'idle', title: 'Connecting', summary: 'Connecting to the cluster …', advice: '' };
    if (!this.answering.length) {
      return { tone: 'bad', level: 'down', title: 'No contact', summary: 'No member is responding', advice: 'Either the cluster is down or this browser cannot reach it.' };
    }
    const [best] = this.answering.map(({ state }) => state)
      .sort((a, b) => b.health.priority - a.health.priority || b.term - a.term);
    const { level, condition, title, reason: summary, advice } = best.health;
    const verdict = { tone: CONDITION_TONES[condition] ?? TONES[level] ?? 'idle', level, condition, title, summary, advice };
    const cutOff = this.members.filter(({ isCutOff }) => isCutOff);
    if (condition === 'degraded' && cutOff.length) {
      return { ...verdict, title: 'Partitioned', summary: `${summary}; ${say(cutOff, 'is cut off and serves', 'are cut off and serve')} only local reads` };
    }
    const unseen = this.members.filter(({ state }) => !state);
    if (level !== 'healthy' || !unseen.length) return verdict;
    const cause = unseen.every(({ wantsSignIn }) => wantsSignIn) ? 'is not signed in at' : 'cannot reach';
    return { ...verdict, tone: 'idle', title: 'Partial view', advice: `This browser ${cause} ${names(unseen)}. ${advice}` };
  }

  // The share of the quota in use; 0 without a quota.
  get quotaUse() {
    const state = this.leader?.state ?? this.answering[0]?.state;
    return state?.quota_bytes ? state.store_bytes / state.quota_bytes : 0;
  }
}
