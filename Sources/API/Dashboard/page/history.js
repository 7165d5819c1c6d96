// A recording of every member by the page's own clock, so that any moment of it can be shown again.

export const KEPT_MS = 10 * 60 * 1000;
// Of one kind of message from one peer, one is kept in this time. More would be drawn as a solid line.
const MESSAGE_EVERY_MS = 180;
// A smaller difference to our clock is mere delay. Correcting it would shuffle the events of different members.
const SAME_CLOCK_MS = 100;
// An event that seems later than this shows that a clock was set.
const CLOCK_JUMP_MS = 5_000;
// An older list of processes says nothing about the present.
const PROCESSES_MS = 3_000;
const BALLOT_EVENTS = new Set(['pre_campaign', 'campaign', 'vote_received']);

// Records in the order of their `time`: at most about `most`, and none much older than `keptMs`.
export class Timeline {
  constructor(most, keptMs = KEPT_MS) {
    this.most = most;
    this.keptMs = keptMs;
    this.records = [];
  }

  get newest() { return this.records.at(-1); }

  add(record) {
    const { records } = this;
    records.splice(this.countUpTo(record.time), 0, record);
    if (records.length > this.most * 1.1 || records[1]?.time < record.time - this.keptMs * 1.1) {
      records.splice(0, Math.max(records.length - this.most, this.countUpTo(record.time - this.keptMs) - 1));
    }
  }

  countUpTo(time) {
    let low = 0, high = this.records.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.records[middle].time <= time) low = middle + 1; else high = middle;
    }
    return low;
  }

  at(time) { return this.records[this.countUpTo(time) - 1]; }
  between(from, to) { return this.records.slice(this.countUpTo(from), this.countUpTo(to)); }
}

class Track {
  constructor() {
    this.states = new Timeline(6_000);
    this.events = new Timeline(30_000);
    this.logs = new Timeline(1_500);
    this.heard = new Map(); // peer → when its last message arrived at this member
    this.kept = new Map(); // peer and kind of message → when one was last kept
    this.offset = null;
  }

  // Converts the member's clock to ours. The fastest event so far counts as undelayed.
  ours(wallMs, now) {
    const offset = now - wallMs;
    if (this.offset === null || offset < this.offset || offset > this.offset + CLOCK_JUMP_MS) this.offset = offset;
    else this.offset += (offset - this.offset) * 0.0005;
    return Math.abs(this.offset) < SAME_CLOCK_MS ? wallMs : wallMs + this.offset;
  }
}

export class History {
  constructor() {
    this.tracks = new Map();
    this.cuts = new Timeline(1_000); // links that the laboratory has cut
    this.processes = new Timeline(1_000); // as the laboratory lists them while it is open
    this.listening = new Timeline(100); // a hidden tab does not listen
    this.refusals = new Timeline(1_000); // why the member that served the page does not serve
    this.wantSignIn = new Set(); // members that refuse this browser
    this.began = null;
  }

  track(name) {
    if (!this.tracks.has(name)) this.tracks.set(name, new Track());
    return this.tracks.get(name);
  }

  addState(name, state, time) {
    if (this.began === null) this.listening.add({ time, isOn: true });
    this.began ??= time;
    this.wantSignIn.delete(name);
    const { states, heard } = this.track(name);
    const before = states.newest;
    states.add({
      time, state, last: state, heard: new Map(heard), answersSince: before?.answersSince ?? time,
      leaderlessSince: state.leader ? null : before?.leaderlessSince ?? time,
    });
  }

  // The member has not answered since `time`.
  addSilence(name, time) {
    const { states } = this.track(name);
    if (states.newest?.state) states.add({ time, state: null, last: states.newest.state });
  }

  // Keeps the event if the ring draws it. Returns its time.
  addEvent(name, event, now) {
    const track = this.track(name);
    const time = track.ours(event.time_ms, now);
    if (event.kind === 'received') {
      track.heard.set(event.peer, time);
      const kind = `${event.peer} ${event.message}`;
      if (time - track.kept.get(kind) < MESSAGE_EVERY_MS) return time;
      track.kept.set(kind, time);
    }
    if (event.kind === 'received' || BALLOT_EVENTS.has(event.kind)) track.events.add({ time, event, name });
    return time;
  }

  addLog(name, entries, time) { this.track(name).logs.add({ time, entries }); }

  get start() { return Math.max(this.began ?? Date.now(), Date.now() - KEPT_MS); }

  // A member as of `time`. `state` is null while it is silent; `last` is the last state that it sent.
  record(name, time) { return this.track(name).states.at(time) ?? { time: 0, state: null, last: null }; }

  // 'stopped' or 'frozen' if that is known of a member as of `time`.
  processState(name, time) {
    const record = this.processes.at(time);
    const state = time - record?.time < PROCESSES_MS && record.list.find((process) => process.name === name)?.state;
    return state === 'running' ? null : state;
  }

  log(name, time) { return this.track(name).logs.at(time)?.entries ?? []; }
  events(name, from, to) { return this.track(name).events.between(from, to); }

  // The members' last states. A new cluster may have taken over the ports: then only its members count.
  lastStates(time) {
    const records = [...this.tracks.keys()].map((name) => this.record(name, time)).filter(({ last }) => last);
    const cluster = (records.find(({ state }) => state) ?? records[0])?.last.cluster_id;
    return records.map(({ last }) => last).filter((last) => last.cluster_id === cluster);
  }

  // The members as of `time`, by name. The member that has committed most knows them best.
  configuration(time) {
    const [best] = this.lastStates(time).sort((a, b) => b.commit_index - a.commit_index || b.term - a.term);
    return [...best?.members ?? []].sort((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }));
  }

  get names() { return this.configuration(Infinity).map(({ name }) => name); }

  // The store's revision as of `time`: the newest that a member had told. States come five times a second.
  revision(time) { return Math.max(0, ...this.lastStates(time).map(({ revision }) => revision)); }

  // When the store came to a revision; null if the page did not see it happen.
  reached(revision) {
    const firsts = [...this.tracks.values()].flatMap(({ states: { records } }) => {
      const place = records.findIndex(({ state }) => state?.revision >= revision);
      return place < 0 ? [] : [{ time: records[place].time, isSeen: Boolean(records[place - 1]?.state) }];
    });
    const [first] = firsts.sort((a, b) => a.time - b.time);
    return first?.isSeen ? first.time : null;
  }
}
