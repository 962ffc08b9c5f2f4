import assert from 'node:assert/strict';
import { setImmediate as turnOfTheOthers } from 'node:timers/promises';
import { utf8BytesOf } from '../../../src/common/codec/byte-string.ts';
import type { QueryAnswer } from '../../../src/machines/runtime/registry.ts';
import type { Instance } from '../../../src/machines/services/instance.ts';
import {
  Agent,
  type AgentDoor,
  type AgentMemory,
  type Report,
} from '../../../src/orchestrator/agent/agent.ts';
import type { Driver, End, Running, Work } from '../../../src/orchestrator/spec/driver.ts';
import type { Case } from '../../fixtures/cases.ts';

type Duties = QueryAnswer<'services.duties'>;

const instance = (epoch: number, state: Instance['state']): Instance => ({
  ...{ id: `one-${epoch}`, deployment: 'shop', unit: 'web', replica: 0, version: 1, state, epoch },
  services: ['web'],
  ...{ node: 'n0', needs: { cpuMille: 0, memoryMib: 0 }, prefers: undefined, dueAtMs: 0 },
  ...{ replaces: undefined, comesFrom: undefined, failures: 0, starts: 1, addresses: [] },
  ...{ message: utf8BytesOf(''), changedAtMs: 0 },
});

/** Runs an agent against a scripted backend, a fake driver and a manual clock. */
class Stand {
  readonly reports: Report[] = [];
  readonly started: number[] = [];
  readonly ended: string[] = [];
  readonly left: number[] = [];
  memory: AgentMemory = { boot: 'today', leaseEndsAtMs: 5000, overlapping: [] };
  duties: Duties = { duties: [], leaseMs: 10_000, changes: 0 };
  nowMs = 0;
  #timers: { readonly atMs: number; readonly run: () => void }[] = [];
  /** Makes the driver fail to list its running instances. */
  isSilent = false;
  /** Completes the agent's pending registration. */
  begun: (epoch: number) => void = () => undefined;

  open(found: readonly number[] = []): Agent {
    const door: AgentDoor = {
      duties: async () => this.duties,
      begin: () =>
        new Promise(resolve => {
          this.begun = resolve;
        }),
      report: async report => void this.reports.push(report),
      leave: async epoch => void this.left.push(epoch),
    };
    const driver: Driver = {
      problem: async () => undefined,
      version: async () => '1',
      found: async () => {
        if (this.isSilent) throw new Error('the driver is unavailable');
        return found.map(epoch => ({
          ...{ instance: `one-${epoch}`, epoch },
          ...this.#run(`one-${epoch}`),
        }));
      },
      start: async ({ instance: id, epoch }: Work) => {
        this.started.push(epoch);
        return this.#run(id);
      },
    };
    return new Agent({
      door,
      drivers: new Map([['mock', driver]]),
      now: () => this.nowMs,
      after: (delayMs, run) => {
        const timer = { atMs: this.nowMs + delayMs, run };
        this.#timers.push(timer);
        return () => {
          this.#timers = this.#timers.filter(one => one !== timer);
        };
      },
      boot: 'today',
      memory: this.memory,
      keepMemory: () => undefined,
    });
  }

  want(...instances: readonly Instance[]): void {
    const run = { content: utf8BytesOf(''), mayOverlap: false };
    const duties = instances.map(instance => ({ instance, driver: 'mock', run }));
    this.duties = { ...this.duties, duties };
  }

  async pass(ms: number): Promise<void> {
    const endMs = this.nowMs + ms;
    while (this.nowMs < endMs) {
      this.nowMs += 100;
      const due = this.#timers.filter(({ atMs }) => atMs <= this.nowMs);
      this.#timers = this.#timers.filter(({ atMs }) => atMs > this.nowMs);
      for (const { run } of due) run();
      await turnOfTheOthers();
    }
  }

  #run(id: string): Running {
    let end = (_: End): void => undefined;
    const ended = new Promise<End>(resolve => {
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
    title: 'the agent gives up instances placed before it registered instead of starting them',
    play: async () => {
      const stand = new Stand();
      stand.want(instance(5, 'starting'), instance(6, 'running'), instance(12, 'starting'));
      await stand.open().start();
      stand.begun(10);
      await stand.pass(1000);
      assert.deepEqual(stand.started, [12]);
      const [first, second] = stand.reports;
      assert.equal(`${first?.instance} ${first?.is}`, 'one-5 givenUp');
      // This instance did run, so it is reported as ended rather than given up.
      assert.equal(`${second?.instance} ${second?.is}`, 'one-6 ended');
    },
  },
  {
    title: 'the agent keeps adopted instances running while its server has stale state',
    play: async () => {
      const stand = new Stand();
      await stand.open([7]).start();
      await stand.pass(1000);
      assert.deepEqual(stand.ended, []);
      stand.want(instance(7, 'healthy'));
      stand.begun(10);
      await stand.pass(3000);
      assert.deepEqual(stand.ended, []);
      assert.deepEqual(stand.started, []);
      stand.want();
      await stand.pass(1000);
      assert.deepEqual(stand.ended, ['one-7']);
    },
  },
  {
    title: 'the agent kills all instances when its lease expires',
    play: async () => {
      const stand = new Stand();
      stand.want(instance(12, 'starting'));
      await stand.open().start();
      stand.begun(10);
      await stand.pass(1000);
      stand.duties = { ...stand.duties, leaseMs: 0 };
      await stand.pass(8500);
      assert.deepEqual(stand.ended, []);
      await stand.pass(1500);
      assert.deepEqual(stand.ended, ['one-12']);
    },
  },
  {
    title: 'the agent ignores a lease saved before a reboot',
    play: async () => {
      const stand = new Stand();
      stand.memory = { boot: 'yesterday', leaseEndsAtMs: 1e9, overlapping: [] };
      stand.duties = { ...stand.duties, leaseMs: 0 };
      await stand.open([7]).start();
      await stand.pass(100);
      assert.deepEqual(stand.ended, ['one-7']);
    },
  },
  {
    title: 'an instance that may overlap outlives the lease, even after an agent restart',
    play: async () => {
      const stand = new Stand();
      stand.memory = { ...stand.memory, overlapping: ['one-7 7'] };
      stand.duties = { ...stand.duties, leaseMs: 0 };
      await stand.open([7, 8]).start();
      await stand.pass(10_000);
      assert.deepEqual([...new Set(stand.ended)], ['one-8']);
    },
  },
  {
    title: 'close stops all instances and tells the cluster that the node has left',
    play: async () => {
      const stand = new Stand();
      const agent = stand.open([7]);
      await agent.start();
      stand.begun(10);
      await stand.pass(1000);
      await agent.close(async ms => stand.pass(ms));
      assert.deepEqual(stand.ended, ['one-7']);
      assert.deepEqual(stand.left, [10]);
      assert.equal(agent.isOpen, false);
    },
  },
  {
    title: 'close waits for a driver that has not listed its instances',
    play: async () => {
      const stand = new Stand();
      stand.isSilent = true;
      const agent = stand.open([7]);
      await agent.start();
      stand.begun(10);
      await stand.pass(1000);
      const closed = agent.close(async ms => stand.pass(ms));
      await stand.pass(3000);
      assert.deepEqual(stand.ended, []);
      stand.isSilent = false;
      await closed;
      assert.deepEqual(stand.ended, ['one-7']);
      assert.deepEqual(stand.left, [10]);
    },
  },
  {
    title: 'instances of an unavailable driver are not reported missing, and still obey the lease',
    play: async () => {
      const stand = new Stand();
      stand.isSilent = true;
      stand.want(instance(7, 'healthy'));
      const agent = stand.open([7]);
      await agent.start();
      stand.begun(10);
      await stand.pass(2000);
      assert.equal(stand.reports.length, 0);
      assert.equal(agent.isBusy, true);
      stand.isSilent = false;
      await stand.pass(1000);
      assert.deepEqual(stand.ended, []);
      assert.equal(stand.reports.at(-1)?.is, 'healthy');
      stand.duties = { ...stand.duties, leaseMs: 0 };
      await stand.pass(10_500);
      assert.equal(stand.ended[0], 'one-7');
    },
  },
];
