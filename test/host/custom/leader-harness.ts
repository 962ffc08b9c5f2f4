import assert from 'node:assert/strict';
import { setImmediate } from 'node:timers/promises';
import { type CallKey, formatCallKey } from '../../../src/common/call-key.ts';
import type { ClusterEvent } from '../../../src/common/events/cluster-event.ts';
import { servedLevelMin } from '../../../src/common/feature-levels.ts';
import type { Entry, RequestResult } from '../../../src/consensus/state/types.ts';
import type { HostContext } from '../../../src/host/core/host-context.ts';
import { PendingRequests } from '../../../src/host/core/pending-requests.ts';
import { type CodeLimits, CodeRunner } from '../../../src/host/custom/code-runner.ts';
import { CommandExecutor } from '../../../src/host/custom/command-executor.ts';
import { CustomMachineManager } from '../../../src/host/custom/custom-machines.ts';
import type { CodeChannel } from '../../../src/host/custom/isolation/protocol.ts';
import { UnappliedEnds } from '../../../src/host/leases/unapplied-ends.ts';
import { appendWrites, proposeWrites } from '../../../src/host/write-path.ts';
import type { MachineDefinition } from '../../../src/machines/contract/definition.ts';
import { isActive } from '../../../src/machines/custom/state.ts';
import {
  type Command,
  decodeCommand,
  encodeCommand,
  type TransactCommand,
} from '../../../src/machines/runtime/command.ts';
import type { Result } from '../../../src/machines/runtime/result.ts';
import type { Transaction } from '../../../src/machines/runtime/transaction.ts';
import { runWithin } from '../../../src/server/core/run-within.ts';
import { MachineLog } from '../../machines/custom/machine-log.ts';
import { serializeState } from '../../machines/runtime/log-harness.ts';

/** Returns a transaction's result as the JSON text of its last call, or its abort reason. */
function describeResult(result: Result): string {
  if (result.type === 'remembered') return describeResult(result.result);
  if (result.type !== 'done') return result.type === 'aborted' ? result.reason : result.type;
  const call = result.answers.findLast(answer => answer.op === 'custom.call');
  return call?.result ?? 'done';
}

/** A leader whose entries commit on request, and a follower that has no code. */
export class Leader {
  readonly log: MachineLog;
  readonly follower = new MachineLog(undefined, { isActive: false });
  /** The acknowledged results, by sequence number from 1. */
  readonly results: string[] = [];
  readonly events: ClusterEvent[] = [];
  readonly uncommitted: Uint8Array[] = [];
  readonly limits: { -readonly [Name in keyof CodeLimits]: CodeLimits[Name] };
  /** The number of commands after which a time slice is over. */
  sliceLength = Number.POSITIVE_INFINITY;
  refusal: 'overloaded' | undefined;
  term = 1;
  appliedTerm = 1;
  /** How often the server has yielded to the event loop. */
  turnCount = 0;
  nowMs = 0;
  snapshotCount = 0;
  requests!: PendingRequests;
  runner!: CodeRunner;
  executor!: CommandExecutor;
  manager!: CustomMachineManager;
  #writeContext!: Parameters<typeof proposeWrites>[0];
  #timers = new Set<{ atMs: number; run: () => void }>();
  #sequence = 0;

  constructor(definition: MachineDefinition, channel?: CodeChannel) {
    this.limits = { callMs: 10_000, migrationMs: 10_000, runWithin, channel };
    this.log = new MachineLog(undefined, { isActive: false });
    for (const log of [this.log, this.follower])
      log.run({ type: 'raiseLevel', level: servedLevelMin });
    this.restart(definition);
    this.advance(300);
  }

  /** Starts a new process with the same log, which loses what is not committed. */
  restart(definition: MachineDefinition | undefined): void {
    this.uncommitted.length = 0;
    this.#timers = new Set();
    this.log.state.definitions = definition === undefined ? [] : [definition];
    const context = this.#createContext();
    const emit = (event: ClusterEvent) => void this.events.push(event);
    const { requests } = context;
    this.requests = requests;
    this.runner = new CodeRunner(context, this.limits, emit);
    const dispatcher = { takeClaims: () => [], onProposed: () => assert.fail() };
    const unappliedEnds = new UnappliedEnds();
    const append = appendWrites.bind(undefined, { dispatcher, unappliedEnds, ...context });
    this.executor = new CommandExecutor(context, append, this.runner);
    const { runner, executor } = this;
    this.#writeContext = { dispatcher, executor, unappliedEnds, ...context };
    this.manager = new CustomMachineManager(context, { runner, executor, emit, halt: assert.fail });
    for (const task of [executor, this.manager]) task.start();
    requests.subscribe(this.log.session, {
      acknowledged: ({ sequence, result }) => {
        this.results[sequence - 1] ??= describeResult(result);
      },
      ended: () => undefined,
    });
  }

  /** Sends the transactions in one message. Returns the command, for a retry. */
  send(...transactions: Partial<Transaction>[]): TransactCommand {
    const items = transactions.map(transaction => ({
      sequence: ++this.#sequence,
      idempotency: { key: formatCallKey(this.#createCallKey()), fingerprint: '' },
      transaction: { compare: [], success: [], failure: [], ...transaction },
    }));
    const command = { type: 'transact', session: this.log.session, ackedBelow: 0, items } as const;
    this.resend(command);
    return command;
  }

  /** The key of an SDK write, under which aborts are recorded too. */
  #createCallKey(): CallKey {
    return {
      slot: String(this.#sequence).padStart(36, '0'),
      sequence: 1,
      stampMs: this.log.wallMs,
    };
  }

  resend(command: TransactCommand, payload = encodeCommand(command)): RequestResult | undefined {
    let outcome: RequestResult | undefined;
    proposeWrites(this.#writeContext, [payload], [command], result => {
      outcome = result;
    });
    return outcome;
  }

  /** Runs a query on the applied state. Resolves to its result in JSON, or its abort reason. */
  async query(query: string, input?: unknown): Promise<string> {
    const { record } = this.log;
    assert.ok(isActive(record));
    const context = { nowMs: 0, wallMs: 0 };
    const call = { machine: record.name, query, input: JSON.stringify(input), context };
    const answer = await this.runner.queries.run(call, record);
    return answer === undefined ? 'overloaded' : (answer.failure ?? answer.result ?? 'done');
  }

  /** Lets promises resolve, entries commit and time pass, until the condition holds. */
  async settle(isDone: () => boolean, stepMs = 1): Promise<void> {
    for (let steps = 0; !isDone(); steps += 1) {
      assert.ok(steps < 2000, 'the leader makes no progress');
      await setImmediate();
      this.commit();
      this.advance(stepMs);
    }
  }

  append(command: Command): void {
    this.uncommitted.push(encodeCommand(command));
  }

  listUncommitted(): Command[] {
    return this.uncommitted.map(decodeCommand);
  }

  /** Applies entries, by default until none is left, and requires that the replicas are equal. */
  commit(count = 10_000): void {
    for (let done = 0; done < count && this.uncommitted.length > 0; done += 1) {
      const payload = this.uncommitted.shift() ?? assert.fail();
      const items = this.log.apply(payload);
      assert.doesNotThrow(() => this.follower.apply(payload));
      const entry = { index: this.log.state.appliedIndex, term: 1, payload } as Entry;
      if (this.manager.onStateChanged()) this.snapshotCount += 1;
      this.executor.onApplied(entry, items);
      this.requests.applied(entry, items);
      this.requests.advanced(entry.index);
    }
    assert.ok(serializeState(this.follower.state) === serializeState(this.log.state), 'diverged');
  }

  /** Lets time pass, and commits at most `count` entries after each timer. */
  advance(durationMs: number, count?: number): void {
    const endMs = this.nowMs + durationMs;
    for (;;) {
      const [timer] = [...this.#timers].sort((a, b) => a.atMs - b.atMs);
      if (timer === undefined || timer.atMs > endMs) break;
      this.#timers.delete(timer);
      this.nowMs = Math.max(this.nowMs, timer.atMs);
      timer.run();
      this.commit(count);
    }
    this.nowMs = endMs;
  }

  #createContext(): HostContext {
    const getLastIndex = () => this.log.state.appliedIndex + this.uncommitted.length;
    const view = () => ({
      role: 'leader',
      leader: 'n0',
      term: this.term,
      commit: { term: this.term, index: 0 },
      lastIndex: getLastIndex(),
      identity: { id: 'n0' },
      stamp: () => undefined,
      positionAt: () => ({ term: this.appliedTerm }),
      memberFacts: () => [],
      describeLinks: () => ({ links: [] }),
    });
    const dispatch = ({ proposals = [] }: { proposals?: { id: number; payload: Buffer }[] }) => {
      for (const { id, payload } of proposals) {
        if (this.refusal === undefined) this.uncommitted.push(payload);
        const result = this.refusal
          ? { type: 'refused', reason: this.refusal }
          : { type: 'appended', position: { term: 1, index: getLastIndex() } };
        requests.answered({ id, result } as never);
      }
    };
    const after = (delayMs: number, run: () => void) => {
      const timer = { atMs: this.nowMs + Math.max(1, delayMs), run };
      this.#timers.add(timer);
      return () => this.#timers.delete(timer);
    };
    const slice = () => {
      let count = 0;
      return () => ++count >= this.sliceLength;
    };
    const now = () => this.nowMs;
    const host = { view, dispatch, now, wallNow: () => 5000 };
    const requests = new PendingRequests(host as never, { after }, () => true);
    const yieldToEventLoop = async (): Promise<void> => {
      await Promise.resolve();
      this.turnCount += 1;
    };
    const timers = { after, slice, yieldToEventLoop };
    const clock = { monotonicNow: now };
    return { applyLoop: this.log, host, requests, clock, timers } as never;
  }
}
