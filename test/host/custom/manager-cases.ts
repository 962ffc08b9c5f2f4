import assert from 'node:assert/strict';
import type { ClusterEvent } from '../../../src/common/events/cluster-event.ts';
import { featureLevels, servedLevelMin } from '../../../src/common/feature-levels.ts';
import type { Event } from '../../../src/consensus/state/types.ts';
import { checkAdmission } from '../../../src/host/core/admission.ts';
import type { HostContext } from '../../../src/host/core/host-context.ts';
import { CodeRunner } from '../../../src/host/custom/code-runner.ts';
import { CommandExecutor } from '../../../src/host/custom/command-executor.ts';
import { CustomMachineManager } from '../../../src/host/custom/custom-machines.ts';
import type { MachineDefinition } from '../../../src/machines/contract/definition.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import { runWithin } from '../../../src/server/core/run-within.ts';
import type { Case } from '../../fixtures/cases.ts';
import { putKey, transactCommand, txn } from '../../fixtures/commands.ts';
import { call, define, MachineLog } from '../../machines/custom/machine-log.ts';

type Counter = { count: number };
const add = (state: Counter): number => ++state.count;
const v1 = define({ initial: { count: 0 }, commands: { add } });
const withMigration = (migrate: (state: Counter) => unknown): MachineDefinition =>
  define({ version: 2, previous: v1, migrate, commands: { add, extra: add } });
const v2 = withMigration(({ count }) => ({ count: 100 * count }));
const brokenV2 = withMigration(() => assert.fail('broken'));

type Server = { readonly log: MachineLog; manager?: CustomMachineManager; poll?: () => void };

/** Applies a call as an old entry without effects, so that these cases need no executor. */
function replay(log: MachineLog, operation: Operation): string | undefined {
  log.state.level = featureLevels.customEffects - 1;
  const result = log.attempt(operation);
  log.state.level = servedLevelMin;
  return result;
}

/** Three servers whose gossip arrives at once. n0 leads, and its proposals commit immediately. */
class Cluster {
  readonly events: (ClusterEvent & { readonly at: number })[] = [];
  readonly halts: string[] = [];
  readonly facts = new Map<string, object>();
  readonly servers: readonly Server[];
  appliedTerm = 2;
  #nowMs = 0;

  constructor(...definitions: (MachineDefinition | undefined)[]) {
    this.servers = definitions.map(() => ({ log: new MachineLog(undefined, { isActive: false }) }));
    for (const { log } of this.servers) log.run({ type: 'raiseLevel', level: servedLevelMin });
    for (const [n, definition] of definitions.entries()) this.restart(n, definition);
  }

  get leader(): Server {
    return this.servers[0] ?? assert.fail();
  }

  get version(): number | undefined {
    return this.leader.log.record?.version;
  }

  restart(n: number, definition: MachineDefinition | undefined): void {
    const server = this.servers[n] ?? assert.fail();
    server.manager?.stop();
    server.log.state.definitions = definition === undefined ? [] : [definition];
    this.facts.set(`n${n}`, { owner: `n${n}`, sequence: 1 });
    const context = this.#createContext(n, server);
    const emit = (event: ClusterEvent) => void this.events.push({ ...event, at: n });
    const runner = new CodeRunner(
      context,
      { callMs: 10_000, migrationMs: 10_000, runWithin },
      emit,
    );
    server.manager = new CustomMachineManager(context, {
      runner,
      executor: new CommandExecutor(context, () => assert.fail(), runner),
      emit,
      halt: reason => this.halts.push(reason),
    });
    server.manager.start();
  }

  advance(durationMs = 500): void {
    for (let elapsedMs = 0; elapsedMs < durationMs; elapsedMs += 100) {
      this.#nowMs += 100;
      for (const { poll } of this.servers) poll?.();
    }
  }

  /** Returns the rejection, or else applies the operation on every server. */
  send(operation: Operation): string | undefined {
    const { log, manager = assert.fail() } = this.leader;
    const context = { ...this.#createContext(0, this.leader), customMachines: manager };
    const commands = [putKey('k', 'v'), operation].map(item =>
      transactCommand({ session: log.session, sequence: 1 }, txn(item)),
    );
    const rejection = checkAdmission(context, commands as never);
    if (rejection === undefined) return this.servers.map(({ log }) => replay(log, operation))[0];
    assert.deepEqual(rejection.indexes, [1]);
    return `${rejection.reason}: ${rejection.detail}`;
  }

  #createContext(n: number, server: Server): HostContext {
    const owner = `n${n}`;
    const view = {
      role: n === 0 ? 'leader' : 'follower',
      leader: 'n0',
      term: 2,
      commit: { term: 2, index: 0 },
      identity: { id: owner },
      config: { members: ['n0', 'n1', 'n2'].map(id => ({ id, directoryId: id })) },
      stamp: () => undefined,
      positionAt: () => ({ term: this.appliedTerm }),
      memberFacts: () => [...this.facts.values()],
    };
    const dispatch = ({ loaded, note }: Extract<Event, { type: 'machines' }>) =>
      this.facts.set(owner, { owner, sequence: 1, machines: loaded, machineNote: note });
    const after = (_: number, run: () => void) => {
      server.poll = run;
      return () => delete server.poll;
    };
    const propose = (
      [payload = assert.fail()]: Uint8Array[],
      respond: (result: object) => void,
    ) => {
      for (const { log, manager } of this.servers) {
        assert.doesNotThrow(() => log.apply(payload));
        manager?.onStateChanged();
      }
      respond({ type: 'appended' });
    };
    return {
      applyLoop: server.log,
      clock: { monotonicNow: () => this.#nowMs },
      host: { view: () => view, now: () => this.#nowMs, dispatch },
      timers: { after },
      requests: { propose, appliedAt: (_: unknown, run: (is: boolean) => void) => run(true) },
    } as unknown as HostContext;
  }
}

function startWithOneCall(): Cluster {
  const cluster = new Cluster(v1, v1, v1);
  cluster.advance();
  assert.equal(cluster.send(call('add')), '1');
  return cluster;
}

export const managerCases: readonly Case[] = [
  {
    title: 'a machine starts only once every member has it, and refusals name the others',
    run: () => {
      const cluster = new Cluster(undefined, v1, undefined);
      cluster.advance();
      assert.match(cluster.send(call('add')) ?? '', /^level: .*n0 does not have it, n2 does not/);
      cluster.restart(0, v2);
      cluster.advance();
      assert.equal(cluster.version, undefined);
      cluster.restart(2, v2);
      assert.match(cluster.send(call('add')) ?? '', /^raising: version 1 .* is starting/);
      cluster.advance();
      assert.deepEqual([cluster.version, cluster.send(call('add'))], [1, '1']);
    },
  },
  {
    title: 'a silent member delays calls of a new machine briefly, and is then named',
    run: () => {
      const cluster = new Cluster(undefined, v1, v1);
      cluster.facts.delete('n2');
      cluster.restart(0, v1);
      cluster.advance();
      assert.match(cluster.send(call('add')) ?? '', /^raising: /);
      cluster.advance(3000);
      assert.match(cluster.send(call('add')) ?? '', /^level: .*n2 has not been heard from/);
    },
  },
  {
    title: 'the old version serves during a rolling upgrade, and calls of the new one are refused',
    run: () => {
      const cluster = startWithOneCall();
      for (const n of [1, 0]) cluster.restart(n, v2);
      cluster.advance();
      assert.equal(cluster.send(call('add')), '2');
      for (const operation of [call('extra'), call('add', undefined, 2)]) {
        assert.match(cluster.send(operation) ?? '', /^level: version 2 .* n2 does not have it$/);
      }
      cluster.restart(2, v2);
      cluster.advance();
      assert.deepEqual([cluster.version, cluster.send(call('extra'))], [2, '201']);
    },
  },
  {
    title:
      'a leader that is replaying its log activates nothing, and pauses commands before a migration',
    run: () => {
      const cluster = startWithOneCall();
      cluster.appliedTerm = 1;
      for (const n of [0, 1, 2]) cluster.restart(n, v2);
      cluster.advance();
      assert.equal(cluster.version, 1);
      cluster.appliedTerm = 2;
      assert.match(cluster.send(call('add')) ?? '', /^raising: version 2 .* is starting/);
    },
  },
  {
    title: 'a migration that fails on one member is not logged until that member is corrected',
    run: () => {
      const cluster = startWithOneCall();
      for (const [n, definition] of [v2, v2, brokenV2].entries()) cluster.restart(n, definition);
      cluster.advance();
      assert.deepEqual([cluster.version, cluster.send(call('add'))], [1, '2']);
      assert.match(cluster.send(call('extra')) ?? '', /n2 failed to migrate its state/);
      assert.match(
        cluster.servers[2]?.manager?.listProblems().join() ?? '',
        /version 2 \(broken\)/,
      );
      cluster.restart(2, v2);
      cluster.advance();
      assert.equal(cluster.send(call('extra')), '201');
    },
  },
  {
    title: 'the leader tries a migration again on the current state, and retries it after a change',
    run: () => {
      const picky = withMigration(state => (state.count === 2 ? assert.fail('two') : state));
      const cluster = startWithOneCall();
      for (const n of [0, 1]) cluster.restart(n, picky);
      cluster.advance();
      cluster.send(call('add'));
      cluster.restart(
        2,
        withMigration(state => state),
      );
      cluster.advance();
      const versions = cluster.servers.map(({ log }) => log.record?.version);
      assert.deepEqual([versions, cluster.send(call('add'))], [[1, 1, 1], '3']);
      cluster.advance(11_000);
      assert.equal(cluster.version, 2);
    },
  },
  {
    title: 'one follower tries a faulty migration, once all members have it',
    run: () => {
      const cluster = startWithOneCall();
      const listTrials = () =>
        cluster.events
          .filter(({ type }) => /^migration/.test(type))
          .map(({ type, at }) => `${type} n${at}`);
      for (const n of [0, 1]) cluster.restart(n, brokenV2);
      cluster.advance();
      assert.deepEqual(listTrials(), []);
      cluster.restart(2, brokenV2);
      cluster.advance(2000);
      assert.deepEqual(listTrials(), ['migrationTried n1', 'migrationFailed n1']);
      cluster.restart(2, { ...v2, previous: undefined });
      assert.match(
        cluster.send(call('extra')) ?? '',
        /n2 lacks the active version as its "previous"/,
      );
    },
  },
  {
    title: 'divergence is reported once',
    run: () => {
      const cluster = startWithOneCall();
      cluster.advance(2000);
      const { appliedIndex } = cluster.leader.log.state;
      cluster.advance(2000);
      assert.equal(cluster.leader.log.state.appliedIndex, appliedIndex, 'an idle leader is quiet');
      const count = () => cluster.servers.map(({ manager }) => manager?.divergedCount);
      assert.deepEqual(count(), [0, 0, 0]);
      cluster.restart(0, { ...v1, commands: { add: (state: Counter) => --state.count } });
      cluster.send(call('add'));
      cluster.advance(3000);
      assert.deepEqual(count(), [1, 1, 1]);
      const reports = cluster.events.flatMap(event =>
        event.type === 'machineDiverged' && event.at > 0 ? [event.peers.join()] : [],
      );
      assert.deepEqual(reports, ['n0', 'n0']);
    },
  },
  {
    title: 'a server halts if an old state has a machine that it has not loaded',
    run: () => {
      const cluster = startWithOneCall();
      for (const { log } of cluster.servers) log.state.level = featureLevels.customEffects - 1;
      cluster.restart(2, undefined);
      assert.match(
        cluster.halts.join(),
        /version 1 of the state machine "test", which is not loaded/,
      );
    },
  },
];
