import type { ClusterEvent } from '../../common/events/cluster-event.ts';
import type { LogIndex } from '../../common/types.ts';
import { findDefinition, type MachineDefinition } from '../../machines/contract/definition.ts';
import { listLabels, toLabel } from '../../machines/custom/define.ts';
import { customLevel } from '../../machines/custom/limits.ts';
import {
  type ActiveMachine,
  type CustomState,
  customState,
  isActive,
  listRecords,
} from '../../machines/custom/state.ts';
import { encodeCommand } from '../../machines/runtime/command.ts';
import type { Operation, QueryFields, QueryResult } from '../../machines/runtime/registry.ts';
import { findMissingCode } from '../../machines/runtime/required-code.ts';
import type { CallOperation, CallRefusal } from '../core/admission.ts';
import type { HostContext } from '../core/host-context.ts';
import { DivergenceDetector } from './divergence.ts';
import {
  encodeReports,
  listPeers,
  type MachineReport,
  type MemberMachines,
} from './member-reports.ts';
import { MigrationTrials } from './migration-trials.ts';
import { assessRollout, listLoadedNames, type Rollout } from './rollout.ts';

/** How often a server reads its peers' reports, which arrive by gossip and not through the log. */
const pollIntervalMs = 100;
/** The shortest time between two checkpoints of a machine. */
const checkpointIntervalMs = 1000;
/** How long calls are delayed, and not rejected, while a version waits for a member's report. */
const reportWaitMaxMs = 3000;

/** A command or query that is about to run. */
type MachineCall = {
  readonly machine: string;
  readonly kind: 'commands' | 'queries';
  readonly name: string;
  readonly minVersion: number | undefined;
};

type Listener = {
  readonly emit: (event: ClusterEvent) => void;
  readonly halt: (reason: string) => void;
};

/**
 * Manages the custom state machines of one server. Every server gossips its code versions and state
 * hashes. The leader also activates versions and schedules checkpoints.
 */
export class CustomMachineManager {
  readonly #context: HostContext;
  readonly #listener: Listener;
  readonly #definitions: readonly MachineDefinition[];
  readonly #labels: readonly string[];
  readonly #trials: MigrationTrials;
  readonly #divergence: DivergenceDetector;
  #versions: CustomState['versions'];
  /** The latest rollout of each machine that is not `done`, and when it was first seen. */
  #rollouts = new Map<string, Rollout & { readonly sinceMs: number }>();
  /**
   * The machines that were sent a command since their last checkpoint. They need another even if
   * the command failed here, because it may have succeeded on a diverged peer.
   */
  readonly #called = new Set<string>();
  readonly #checkpointedAtMs = new Map<string, number>();
  #published = '';
  #commitAtLastPoll = { term: 0, index: 0 };
  #isProposed = false;
  #cancelTimer: (() => void) | undefined;

  constructor(context: HostContext, listener: Listener) {
    this.#context = context;
    this.#listener = listener;
    this.#definitions = context.applyLoop.state.definitions ?? [];
    this.#labels = listLabels(this.#definitions);
    this.#trials = new MigrationTrials(this.#definitions, listener.emit);
    this.#divergence = new DivergenceDetector(listener.emit);
    this.#versions = this.#state.versions;
    // Publish before the host starts, so that no fact claims that this server lacks its machines.
    this.#publish();
  }

  start(): void {
    this.#haltIfCodeIsMissing();
    if (this.#definitions.length > 0) this.#poll();
  }

  stop(): void {
    this.#cancelTimer?.();
  }

  /** Call it after the state has changed. Returns whether an active version has changed. */
  onStateChanged(): boolean {
    const [before, after] = [this.#versions, this.#state.versions];
    if (before === after) return false;
    this.#versions = after;
    this.#haltIfCodeIsMissing();
    this.#publish();
    const labels = before.map(toLabel);
    const started = after.filter(active => !labels.includes(toLabel(active)));
    const removed = before.filter(({ name }) => !after.some(active => active.name === name));
    for (const { name, version } of started) {
      this.#listener.emit({ type: 'machineActivated', machine: name, version });
    }
    for (const { name } of removed) this.#listener.emit({ type: 'machineRemoved', machine: name });
    return started.length + removed.length > 0;
  }

  checkCommand({ machine, command, minVersion }: CallOperation): CallRefusal | undefined {
    return this.#checkCall({ machine, kind: 'commands', name: command, minVersion });
  }

  checkQuery({ machine, query, minVersion }: QueryFields<'custom.read'>): CallRefusal | undefined {
    return this.#checkCall({ machine, kind: 'queries', name: query, minVersion });
  }

  /** Returns why a call must not run now. Calls of unknown machines pass, and fail when run. */
  #checkCall({ machine, kind, name, minVersion = 0 }: MachineCall): CallRefusal | undefined {
    const record = this.#state.records.get(machine);
    const active = isActive(record) && findDefinition(this.#definitions, machine, record.version);
    const canRun = active && active.version >= minVersion && Object.hasOwn(active[kind], name);
    if (canRun && kind === 'commands') this.#called.add(machine);
    if (canRun && (kind === 'queries' || this.#rollouts.get(machine)?.type !== 'ready')) return;
    if (this.#context.host.view().role === 'leader' && !this.#isCurrentLeader()) {
      return { detail: 'the leader is still applying the log; try again', isTransient: true };
    }
    const rollout = this.#updateRollout(machine, this.#listMembers());
    if (rollout.type === 'ready') {
      // Commands wait, so that the migration is applied to the state on which it was tried.
      const detail = `version ${rollout.version} of the state machine "${machine}" is starting`;
      return { detail: `${detail}; try again`, isTransient: true };
    }
    if (canRun || rollout.type === 'done') return undefined;
    const waitedMs = this.#context.host.now() - (this.#rollouts.get(machine)?.sinceMs ?? 0);
    return {
      detail: rollout.detail,
      isTransient: !rollout.isBlocked && waitedMs < reportWaitMaxMs,
    };
  }

  describeMachines(): QueryResult<'custom.status'> {
    const members = this.#listMembers();
    const names = new Set([...listLoadedNames(members), ...this.#versions.map(({ name }) => name)]);
    const machines = [...names]
      .sort((a, b) => (a < b ? -1 : 1))
      .map(name => {
        const record = this.#state.records.get(name);
        const rollout = assessRollout(name, record, members);
        const active = isActive(record) ? record : undefined;
        const definition = active && findDefinition(this.#definitions, name, active.version);
        return {
          name,
          version: active?.version,
          revision: active?.revision ?? 0,
          bytes: active?.state.bytes ?? 0,
          commands: Object.keys(definition?.commands ?? {}),
          queries: Object.keys(definition?.queries ?? {}),
          waiting: rollout.type === 'waiting' ? rollout.detail : undefined,
        };
      });
    return { machines };
  }

  /** The number of machines whose state differs from that of at least one peer. */
  get divergedCount(): number {
    return this.#divergence.peersByMachine.size;
  }

  /** Lists this server's problems as phrases without a subject, for the health report. */
  listProblems(): string[] {
    const diverged = [...this.#divergence.peersByMachine].map(
      ([name, peers]) => `has diverged from ${peers.join(', ')} in the state machine "${name}"`,
    );
    const unmigrated = this.#listActive().flatMap(record => {
      const { version, failure } = this.#trials.get(record) ?? {};
      const problem = `cannot migrate the state machine "${record.name}" to version ${version}`;
      return failure === undefined ? [] : [`${problem} (${failure})`];
    });
    return [...diverged, ...unmigrated];
  }

  get #state(): CustomState {
    return customState(this.#context.applyLoop.state.states);
  }

  #listActive(): ActiveMachine[] {
    return listRecords(this.#state).filter(isActive);
  }

  #haltIfCodeIsMissing(): void {
    const problem = findMissingCode(this.#context.applyLoop.state);
    if (problem !== undefined) this.#listener.halt(problem);
  }

  #listReports(): MachineReport[] {
    return this.#listActive().map(record => {
      const { name, version, checkpoint } = record;
      const { version: triedVersion = 0, failure } = this.#trials.get(record) ?? {};
      const { index, hash } = checkpoint;
      return { name, version, index, hash, triedVersion, hasTrialFailed: failure !== undefined };
    });
  }

  #listMembers(): MemberMachines[] {
    const view = this.#context.host.view();
    const own = { id: view.identity.id, labels: this.#labels, reports: this.#listReports() };
    return [own, ...listPeers(view)].sort((a, b) => (a.id < b.id ? -1 : 1));
  }

  #publish(): void {
    if (this.#definitions.length === 0) return;
    const note = encodeReports(this.#listReports());
    if (note === this.#published) return;
    this.#published = note;
    const [loaded, required] = [this.#labels.join(' '), this.#state.versions.map(toLabel)];
    this.#context.host.dispatch({ type: 'machines', loaded, required, note });
  }

  #poll(): void {
    const { host, timers, applyLoop } = this.#context;
    this.#cancelTimer = timers.after(pollIntervalMs, () => this.#poll());
    const view = host.view();
    // A server that is still replaying its log would try the migration on an outdated state.
    const { term, index } = this.#commitAtLastPoll;
    this.#commitAtLastPoll = view.commit;
    if (view.leader !== undefined && term === view.term && applyLoop.state.appliedIndex >= index) {
      for (const record of this.#listActive()) this.#trials.runIfDue(record, host.now());
    }
    this.#publish();
    this.#divergence.compare(this.#listReports(), listPeers(view));
    const members = this.#listMembers();
    const names = listLoadedNames(members);
    this.#rollouts = new Map([...this.#rollouts].filter(([name]) => names.has(name)));
    for (const name of names) this.#updateRollout(name, members);
    if (this.#isProposed || !this.#isCurrentLeader()) return;
    const operation = this.#findActivation() ?? this.#findCheckpoint();
    if (operation !== undefined && applyLoop.state.level >= customLevel) this.#propose(operation);
  }

  /** Until an entry of its own term is applied, a leader's state may be outdated. */
  #isCurrentLeader(): boolean {
    const view = this.#context.host.view();
    const appliedIndex = this.#context.applyLoop.state.appliedIndex as LogIndex;
    return view.role === 'leader' && view.positionAt(appliedIndex).term === view.term;
  }

  #updateRollout(name: string, members: readonly MemberMachines[]): Rollout {
    const rollout = assessRollout(name, this.#state.records.get(name), members);
    const last = this.#rollouts.get(name);
    const isSame =
      last?.type === 'waiting' && rollout.type === 'waiting' && last.detail === rollout.detail;
    if (rollout.type === 'done') this.#rollouts.delete(name);
    else if (!isSame) this.#rollouts.set(name, { ...rollout, sinceMs: this.#context.host.now() });
    if (!isSame && rollout.type === 'waiting' && rollout.isBlocked) {
      this.#listener.emit({ type: 'machineWaiting', why: rollout.detail });
    }
    return rollout;
  }

  #findActivation(): Operation | undefined {
    const { host } = this.#context;
    for (const [machine, rollout] of this.#rollouts) {
      if (rollout.type !== 'ready') continue;
      const { version } = rollout;
      const record = this.#state.records.get(machine);
      if (isActive(record) && !this.#trials.run(record, host.now())) continue;
      const fromRevision = isActive(record) ? record.revision : undefined;
      return { op: 'custom.activate', machine, version, fromRevision };
    }
    return undefined;
  }

  #findCheckpoint(): Operation | undefined {
    const nowMs = this.#context.host.now();
    const getAgeMs = ({ name }: ActiveMachine): number =>
      nowMs - (this.#checkpointedAtMs.get(name) ?? -Number.MAX_SAFE_INTEGER);
    const [due] = this.#listActive()
      .filter(
        ({ name, revision, checkpoint }) =>
          this.#called.has(name) || revision !== checkpoint.revision,
      )
      .sort((a, b) => getAgeMs(b) - getAgeMs(a));
    if (due === undefined || getAgeMs(due) < checkpointIntervalMs) return undefined;
    this.#called.delete(due.name);
    this.#checkpointedAtMs.set(due.name, nowMs);
    return { op: 'custom.checkpoint', machine: due.name };
  }

  #propose(operation: Operation): void {
    const { requests } = this.#context;
    const finish = (isApplied: boolean): void => {
      this.#isProposed = false;
      if (isApplied && operation.op === 'custom.activate') this.#checkMigrated(operation);
    };
    this.#isProposed = true;
    const tick = { type: 'tick', idempotencyMaxBytes: undefined, operations: [operation] } as const;
    requests.propose([encodeCommand(tick)], result => {
      if (result.type === 'appended') requests.appliedAt(result.position, finish);
      else finish(false);
    });
  }

  /** A migration that passed its trial but failed in the log must not be proposed endlessly. */
  #checkMigrated({ machine, fromRevision }: Extract<Operation, { op: 'custom.activate' }>): void {
    const record = this.#state.records.get(machine);
    if (isActive(record) && record.revision === fromRevision) this.#trials.revoke(record);
  }
}
