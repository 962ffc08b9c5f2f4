import assert from 'node:assert/strict';
import { textOf, utf8BytesOf } from '../../../src/common/codec/byte-string.ts';
import type { Instance } from '../../../src/machines/services/instance.ts';
import type { Case } from '../../fixtures/cases.ts';
import { ServicesOnLog } from '../../fixtures/services-on-log.ts';

const other = { content: utf8BytesOf('{"is": "other"}') };
/** Servers have 1000 MiB: two of these have no room on one. */
const large = { needs: { cpuMille: 0, memoryMib: 600 } };

const stateOf = (log: ServicesOnLog, { id }: Pick<Instance, 'id'>): string | undefined =>
  log.instances.find(one => one.id === id)?.state;
const countOf = (log: ServicesOnLog, wanted: Instance['state']): number =>
  log.instances.filter(({ state }) => state === wanted).length;

/** One service that is well; and is the only one. */
function serving(servers: readonly string[], given = {}) {
  const log = new ServicesOnLog();
  log.hear(servers);
  log.deploy(1, 'shop', given);
  log.report('healthy');
  const [one] = log.instances;
  assert(one !== undefined, 'it is there');
  return { log, one };
}

/** What happens when somebody changes his mind, or when there is little room. */
export const updateCases: readonly Case[] = [
  {
    title: 'a rollback ends the version that is just being started, and nothing that serves',
    play: () => {
      const { log, one } = serving(['n0', 'n1']);
      log.deploy(1, 'shop', other);
      assert.equal(countOf(log, 'starting'), 1);
      log.rollBack();
      assert.equal(countOf(log, 'stopping'), 1);
      // The word of the other one was on its way.
      log.report('healthy');
      assert.equal(stateOf(log, one), 'healthy');
    },
  },
  {
    title: 'an instance says why it is not replaced, as long as it is to be',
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
    title: 'the successor of a service that is unwell does not wait, whatever has failed before',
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
    title: 'a replica without room keeps no other one from its update',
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
    title: 'the memory of an instance is free when it has ended, and not before',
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
