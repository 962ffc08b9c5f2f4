import assert from 'node:assert/strict';
import { featureLevels } from '../../../src/common/feature-levels.ts';
import { noPolicyChange } from '../../../src/machines/services/state.ts';
import type { Unit } from '../../../src/machines/services/unit.ts';
import type { Case } from '../../fixtures/cases.ts';
import { nodeStatus, ServicesHarness } from '../../fixtures/services-harness.ts';

const servers = ['n0', 'n1', 'n2'];
const by = 'me';

class Harness extends ServicesHarness {
  /** The load level of each server that is up. */
  loads: Record<string, number> = { n0: 3 };
  #sequence = 0;

  /** Starts with all replicas on n0. */
  static crowded(replicas: number, unit: Partial<Unit> = {}, level?: number): Harness {
    const log = new Harness(level);
    log.pass(1);
    log.deploy(replicas, 'shop', { startMaxMs: 600_000, ...unit });
    log.report('healthy');
    log.loads = { n0: 3, n1: 3, n2: 3 };
    return log;
  }

  static spread(replicas: number, unit: Partial<Unit> = {}): Harness {
    const log = Harness.crowded(replicas, unit);
    log.settle();
    return log;
  }

  pass(seconds: number): void {
    for (let second = 0; second < seconds; second += 1) {
      this.wallMs += 1000;
      this.#sequence += 1;
      const nodes = Object.entries(this.loads).map(([name, level]) => ({
        ...{ name, incarnation: 1, sequence: this.#sequence },
        standing: { ...nodeStatus, level, shownEpoch: Number.MAX_SAFE_INTEGER },
      }));
      this.tick([{ op: 'services.renew', nodes, leader: 'n0', isFirst: false }]);
    }
  }

  /** Plays the agents for a while. */
  settle(seconds = 30, outcome: 'healthy' | 'ended' = 'healthy'): void {
    for (let second = 0; second < seconds; second += 1) {
      this.pass(1);
      for (const state of ['starting', 'stopping'])
        for (const instance of this.instances.filter(entry => entry.state === state))
          this.report(state === 'starting' ? outcome : 'ended', '', 'shop', instance);
    }
  }

  get counts(): number[] {
    return servers.map(name => this.instances.filter(({ node }) => node === name).length);
  }

  /** Lets n2's server stop, while its agent reports every second. */
  standBy(seconds: number): void {
    this.loads = { n0: 3, n1: 3 };
    for (let second = 0; second < seconds; second += 1) {
      this.do({ op: 'services.standBy', node: 'n2' });
      this.pass(1);
    }
  }
}

export const spreadCases: readonly Case[] = [
  {
    title: 'a vacated server keeps its single instance until one replacement is healthy',
    run: () => {
      const log = Harness.spread(1);
      for (const node of ['n0', 'n0', 'unknown']) log.do({ op: 'services.vacate', node });
      const states = log.instances.map(({ state, node }) => `${state} ${node === 'n0'}`);
      assert.deepEqual(states.sort(), ['healthy true', 'starting false']);
      log.settle();
      assert.deepEqual([log.counts[0], log.instances.length], [0, 1]);
    },
  },
  {
    title:
      'a vacated server keeps an instance that stops first, keeps running or fits nowhere else',
    run: () => {
      const constraints = [{ label: 'node.name', value: 'n0', isEqual: true }];
      for (const unit of [{ order: 'stopFirst' } as const, { mayOverlap: true }, { constraints }]) {
        const log = Harness.spread(1, unit);
        const before = log.instances;
        log.do({ op: 'services.vacate', node: 'n0' });
        assert.deepEqual(log.instances, before);
      }
    },
  },
  {
    title: 'crowded replicas spread evenly, one at a time, and each new one starts first',
    run: () => {
      const log = Harness.crowded(5);
      log.pass(3);
      const states = log.instances.map(({ state }) => state).sort();
      assert.deepEqual(states, [...Array(5).fill('healthy'), 'starting']);
      log.settle();
      assert.deepEqual(
        log.counts.sort((a, b) => a - b),
        [1, 2, 2],
      );
    },
  },
  {
    title: 'replicas stay together below level 14, if they stop first, or if rebalancing is off',
    run: () => {
      const disabled = Harness.crowded(3);
      const balancing = { ...noPolicyChange.balancing, levels: 0 };
      disabled.do({ op: 'services.configure', change: { ...noPolicyChange, balancing }, by });
      const old = Harness.crowded(3, {}, featureLevels.spreadReplicas - 1);
      for (const log of [disabled, old, Harness.crowded(3, { order: 'stopFirst' })]) {
        log.settle();
        assert.deepEqual(log.counts, [3, 0, 0]);
      }
    },
  },
  {
    title: 'an update keeps the replicas apart, and so does a load that differs',
    run: () => {
      const log = Harness.spread(3);
      log.loads = { n0: 1, n1: 9, n2: 10 };
      log.restartDeployment();
      for (let second = 0; second < 100; second += 1) {
        log.settle(1);
        assert.ok(!log.counts.includes(0), `${log.counts} after ${second} s`);
      }
    },
  },
  {
    title: "a high load does not take a service's last replica off a server",
    run: () => {
      const log = Harness.spread(3);
      log.deploy(3, 'blog', { startMaxMs: 600_000 });
      log.report('healthy', '', 'blog');
      log.loads = { n0: 1, n1: 9, n2: 10 };
      log.pass(100);
      assert.deepEqual(log.counts, [2, 2, 2]);
    },
  },
  {
    title: 'spreading does not undo a move that a user has requested',
    run: () => {
      const log = Harness.spread(3);
      const { id: instance = '' } = log.instances.find(({ node }) => node === 'n2') ?? {};
      log.do({ op: 'services.move', deployment: undefined, instance, to: 'n0', by });
      log.settle();
      assert.deepEqual(log.counts, [2, 1, 0]);
    },
  },
  {
    title: 'spreading gives up after three failed replacements',
    run: () => {
      const log = Harness.crowded(3);
      log.settle(200, 'ended');
      const attempts = log.services.decisions
        .values()
        .filter(({ why }) => why.startsWith('spread'));
      assert.deepEqual([attempts.length, log.counts], [3, [3, 0, 0]]);
    },
  },
  {
    title:
      'a server whose agent stands by keeps its exempt replicas and gets no others, until the agent is silent',
    run: () => {
      const log = Harness.spread(3, { mayOverlap: true });
      log.standBy(30);
      log.deploy(6, 'shop', { startMaxMs: 600_000, mayOverlap: true });
      assert.equal(log.counts[2], 1);
      log.pass(9);
      assert.equal(log.counts[2], 0);
    },
  },
  {
    title: 'standing by does not delay the replacement of a fenced instance',
    run: () => {
      const log = Harness.spread(3);
      log.standBy(9);
      assert.equal(log.counts[2], 0);
    },
  },
];
