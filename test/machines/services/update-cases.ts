import assert from 'node:assert/strict';
import { textOf, utf8BytesOf } from '../../../src/common/codec/byte-string.ts';
import type { Instance } from '../../../src/machines/services/instance.ts';
import type { Case } from '../../fixtures/cases.ts';
import { ServicesOnLog } from '../../fixtures/services-on-log.ts';

const other = { content: utf8BytesOf('{"is": "other"}') };
/** Each node has 1000 MiB, so only one of these fits on it. */
const large = { needs: { cpuMille: 0, memoryMib: 600 } };

const stateOf = (log: ServicesOnLog, { id }: Pick<Instance, 'id'>): string | undefined =>
  log.instances.find(one => one.id === id)?.state;
const countOf = (log: ServicesOnLog, wanted: Instance['state']): number =>
  log.instances.filter(({ state }) => state === wanted).length;

/** Deploys a single healthy instance. */
function serving(servers: readonly string[], given = {}) {
  const log = new ServicesOnLog();
  log.hear(servers);
  log.deploy(1, 'shop', given);
  log.report('healthy');
  const [one] = log.instances;
  assert(one !== undefined, 'the deployment must have an instance');
  return { log, one };
}

/** Rolling updates with rollbacks, failures or limited capacity. */
export const updateCases: readonly Case[] = [
  {
    title: 'a rollback stops the starting instance and keeps the serving one',
    play: () => {
      const { log, one } = serving(['n0', 'n1']);
      log.deploy(1, 'shop', other);
      assert.equal(countOf(log, 'starting'), 1);
      log.rollBack();
      assert.equal(countOf(log, 'stopping'), 1);
      // The new instance's health report was already in flight.
      log.report('healthy');
      assert.equal(stateOf(log, one), 'healthy');
    },
  },
  {
    title:
      'an instance shows why its replacement is blocked until the update or drain is cancelled',
    play: () => {
      const { log } = serving(['n0'], large);
      const told = (): string => textOf(log.instances[0]?.message ?? utf8BytesOf(''));
      log.deploy(1, 'shop', { ...large, ...other });
      assert.equal(told(), 'n0: of its 1000 MiB too much is taken');
      log.rollBack();
      assert.equal(told(), '');
      log.drain('n0');
      assert.equal(told(), 'n0: it drains');
      log.reopen('n0');
      assert.equal(told(), '');
    },
  },
  {
    title: 'an unhealthy instance is replaced without backoff despite earlier failures',
    play: () => {
      for (const replace of [
        (log: ServicesOnLog) => log.deploy(1, 'shop', other),
        (log: ServicesOnLog) => log.startAnew(),
      ]) {
        const { log } = serving(['n0', 'n1']);
        log.report('ended');
        log.wallMs += 1500;
        log.hear(['n0', 'n1']);
        log.report('healthy');
        log.report('unhealthy');
        replace(log);
        assert.equal(countOf(log, 'starting'), 1);
      }
    },
  },
  {
    title: 'a pending replica does not block the update of the other replicas',
    play: () => {
      const log = new ServicesOnLog();
      log.hear(['n0', 'n1', 'n2']);
      log.deploy(3, 'shop', { ...large, order: 'stopFirst' });
      const tell = (is: 'healthy' | 'ended', state: Instance['state']): void => {
        for (const one of log.instances.filter(all => all.state === state)) {
          log.report(is, '', 'shop', one);
        }
      };
      tell('healthy', 'starting');
      log.leave(log.instances[0]?.node ?? '');
      assert.equal(log.instances[0]?.state, 'pending');
      log.deploy(3, 'shop', { ...large, ...other, order: 'stopFirst' });
      for (const _ of ['the first', 'the second']) {
        assert.equal(countOf(log, 'stopping'), 1);
        tell('ended', 'stopping');
        tell('healthy', 'starting');
      }
    },
  },
  {
    title: 'the memory reserved by an instance is released only when it exits',
    play: () => {
      const { log } = serving(['n0'], large);
      log.remove();
      log.deploy(1, 'blog', large);
      assert.equal(countOf(log, 'pending'), 1);
      log.report('ended');
      assert.equal(countOf(log, 'starting'), 1);
    },
  },
];
