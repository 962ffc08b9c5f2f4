import assert from 'node:assert/strict';
import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { encodeUtf8 } from '../../../src/common/codec/byte-string.ts';
import type { QueryResult } from '../../../src/machines/runtime/registry.ts';
import type { Instance } from '../../../src/machines/services/instance.ts';
import {
  Agent,
  type AgentBackend,
  type AgentState,
  type Report,
} from '../../../src/orchestrator/agent/agent.ts';
import type {
  Driver,
  ExitResult,
  InstanceSpec,
  RunningInstance,
} from '../../../src/orchestrator/spec/driver.ts';
import type { Case } from '../../fixtures/cases.ts';

type Assignments = QueryResult<'services.duties'>;

const instance = (epoch: number, state: Instance['state']): Instance => ({
  ...{ id: `one-${epoch}`, deployment: 'shop', unit: 'web', replica: 0, version: 1, state, epoch },
  services: ['web'],
  ...{ node: 'n0', needs: { cpuMille: 0, memoryMib: 0 }, prefers: undefined, dueAtMs: 0 },
  ...{ replaces: undefined, comesFrom: undefined, failures: 0, starts: 1, addresses: [] },
  ...{ message: encodeUtf8(''), changedAtMs: 0 },
});

/** Runs an agent against a scripted backend, a fake driver and a manual clock. */
class AgentHarness {
  readonly reports: Report[] = [];
  readonly started: number[] = [];
  readonly ended: string[] = [];
  readonly left: number[] = [];
  savedState: AgentState = { boot: 'today', leaseEndsAtMs: 5000, overlapping: [] };
  assignments: Assignments = { duties: [], leaseMs: 10_000, changes: 0 };
  nowMs = 0;
  #timers: { readonly atMs: number; readonly run: () => void }[] = [];
  /** Makes the driver fail to list its running instances. */
  isDriverDown = false;
  /** Completes the agent's pending registration. */
  register: (epoch: number) => void = () => undefined;

  open(runningEpochs: readonly number[] = []): Agent {
    const backend: AgentBackend = {
      getAssignments: async () => this.assignments,
      register: () =>
        new Promise(resolve => {
          this.register = resolve;
        }),
      report: async report => void this.reports.push(report),
      leave: async epoch => void this.left.push(epoch),
    };
    const driver: Driver = {
      checkAvailability: async () => undefined,
      version: async () => '1',
      listRunning: async () => {
        if (this.isDriverDown) throw new Error('the driver is unavailable');
        return runningEpochs.map(epoch => ({
          ...{ instance: `one-${epoch}`, epoch },
          ...this.#run(`one-${epoch}`),
        }));
      },
      start: async ({ instance: id, epoch }: InstanceSpec) => {
        this.started.push(epoch);
        return this.#run(id);
      },
    };
    return new Agent({
      backend,
      drivers: new Map([['mock', driver]]),
      now: () => this.nowMs,
      after: (delayMs, run) => {
        const timer = { atMs: this.nowMs + delayMs, run };
        this.#timers.push(timer);
        return () => {
          this.#timers = this.#timers.filter(other => other !== timer);
        };
      },
      boot: 'today',
      savedState: this.savedState,
      keepMemory: () => undefined,
    });
  }

  assign(...instances: readonly Instance[]): void {
    const run = { content: encodeUtf8(''), mayOverlap: false };
    const duties = instances.map(instance => ({ instance, driver: 'mock', run }));
    this.assignments = { ...this.assignments, duties };
  }

  async advance(ms: number): Promise<void> {
    const endMs = this.nowMs + ms;
    while (this.nowMs < endMs) {
      this.nowMs += 100;
      const dueTimers = this.#timers.filter(({ atMs }) => atMs <= this.nowMs);
      this.#timers = this.#timers.filter(({ atMs }) => atMs > this.nowMs);
      for (const { run } of dueTimers) run();
      await yieldToEventLoop();
    }
  }

  #run(id: string): RunningInstance {
    let end = (_: ExitResult): void => undefined;
    const ended = new Promise<ExitResult>(resolve => {
      end = resolve;
    });
    const stop = (): void => {
      this.ended.push(id);
      end({ isSuccess: false, message: 'stopped on request' });
    };
    return { addresses: [], ended, stop, kill: stop, check: async () => '' };
  }
}

/** Test cases for the agent's reconciliation, lease expiry and shutdown. */
export const agentCases: readonly Case[] = [
  {
    title: 'the agent does not start instances that were assigned to its node before it registered',
    run: async () => {
      const harness = new AgentHarness();
      harness.assign(instance(5, 'starting'), instance(6, 'running'), instance(12, 'starting'));
      await harness.open().start();
      harness.register(10);
      await harness.advance(1000);
      assert.deepEqual(harness.started, [12]);
      const [first, second] = harness.reports;
      assert.equal(`${first?.instance} ${first?.is}`, 'one-5 givenUp');
      // This instance did run, so it is reported as ended rather than given up.
      assert.equal(`${second?.instance} ${second?.is}`, 'one-6 ended');
    },
  },
  {
    title: 'the agent keeps adopted instances running while its server has stale state',
    run: async () => {
      const harness = new AgentHarness();
      await harness.open([7]).start();
      await harness.advance(1000);
      assert.deepEqual(harness.ended, []);
      harness.assign(instance(7, 'healthy'));
      harness.register(10);
      await harness.advance(3000);
      assert.deepEqual(harness.ended, []);
      assert.deepEqual(harness.started, []);
      harness.assign();
      await harness.advance(1000);
      assert.deepEqual(harness.ended, ['one-7']);
    },
  },
  {
    title: 'the agent kills all instances when its lease expires',
    run: async () => {
      const harness = new AgentHarness();
      harness.assign(instance(12, 'starting'));
      await harness.open().start();
      harness.register(10);
      await harness.advance(1000);
      harness.assignments = { ...harness.assignments, leaseMs: 0 };
      await harness.advance(8500);
      assert.deepEqual(harness.ended, []);
      await harness.advance(1500);
      assert.deepEqual(harness.ended, ['one-12']);
    },
  },
  {
    title: 'the agent ignores a lease saved before a reboot',
    run: async () => {
      const harness = new AgentHarness();
      harness.savedState = { boot: 'yesterday', leaseEndsAtMs: 1e9, overlapping: [] };
      harness.assignments = { ...harness.assignments, leaseMs: 0 };
      await harness.open([7]).start();
      await harness.advance(100);
      assert.deepEqual(harness.ended, ['one-7']);
    },
  },
  {
    title:
      'an instance allowed to overlap with its replacement keeps running after the agent’s lease expires, even across a restart',
    run: async () => {
      const harness = new AgentHarness();
      harness.savedState = { ...harness.savedState, overlapping: ['one-7 7'] };
      harness.assignments = { ...harness.assignments, leaseMs: 0 };
      await harness.open([7, 8]).start();
      await harness.advance(10_000);
      assert.deepEqual([...new Set(harness.ended)], ['one-8']);
    },
  },
  {
    title: 'closing the agent stops all instances and reports that the node has left',
    run: async () => {
      const harness = new AgentHarness();
      const agent = harness.open([7]);
      await agent.start();
      harness.register(10);
      await harness.advance(1000);
      await agent.close(async ms => harness.advance(ms));
      assert.deepEqual(harness.ended, ['one-7']);
      assert.deepEqual(harness.left, [10]);
      assert.equal(agent.isOpen, false);
    },
  },
  {
    title: 'closing the agent waits for a driver that has not listed its instances yet',
    run: async () => {
      const harness = new AgentHarness();
      harness.isDriverDown = true;
      const agent = harness.open([7]);
      await agent.start();
      harness.register(10);
      await harness.advance(1000);
      const closed = agent.close(async ms => harness.advance(ms));
      await harness.advance(3000);
      assert.deepEqual(harness.ended, []);
      harness.isDriverDown = false;
      await closed;
      assert.deepEqual(harness.ended, ['one-7']);
      assert.deepEqual(harness.left, [10]);
    },
  },
  {
    title:
      'instances of an unavailable driver are not reported missing, but still stop when the agent’s lease expires',
    run: async () => {
      const harness = new AgentHarness();
      harness.isDriverDown = true;
      harness.assign(instance(7, 'healthy'));
      const agent = harness.open([7]);
      await agent.start();
      harness.register(10);
      await harness.advance(2000);
      assert.equal(harness.reports.length, 0);
      assert.equal(agent.isBusy, true);
      harness.isDriverDown = false;
      await harness.advance(1000);
      assert.deepEqual(harness.ended, []);
      assert.equal(harness.reports.at(-1)?.is, 'healthy');
      harness.assignments = { ...harness.assignments, leaseMs: 0 };
      await harness.advance(10_500);
      assert.equal(harness.ended[0], 'one-7');
    },
  },
];
