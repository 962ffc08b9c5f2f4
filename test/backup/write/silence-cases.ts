import assert from 'node:assert/strict';
import type { Source } from '../../../src/backup/source/source.ts';
import type { Case } from '../../fixtures/cases.ts';
import { until } from '../../fixtures/until.ts';
import { BackedUpLog, whileFollowing } from '../harness.ts';

/* A backup's recovery from an outage in which requests get no response. */

/** Returns a request that stays unanswered until `timeOut` is called. */
function createSilence() {
  const rejects: ((error: Error) => void)[] = [];
  return {
    request: () => new Promise<never>((_, reject) => rejects.push(reject)),
    waitForRequest: () => until('a silent request', () => rejects.length > 0),
    timeOut: () => {
      for (const reject of rejects) reject(new Error('timed out'));
    },
  };
}

/** Makes a restored cluster respond at the address of `log`. */
function restore(log: BackedUpLog): BackedUpLog {
  const restored = new BackedUpLog(log.store, 'b').write();
  const source: Omit<Source, 'close'> = {
    readLog: after => restored.readLog(after),
    readBase: restored.readBase,
    record: maxAgeMs => restored.record(maxAgeMs),
  };
  Object.assign(log, source);
  return restored;
}

export const silenceCases: readonly Case[] = [
  {
    title: 'a new range starts although a report of the backup age is unanswered',
    async run() {
      const [log, silence] = [new BackedUpLog(), createSilence()];
      await whileFollowing(log, async () => {
        log.record = silence.request;
        await silence.waitForRequest();
        log.write(2).compact();
        await until(
          'a new range',
          async () => (await log.readCatalog()).ranges.length === 2,
        ).finally(silence.timeOut);
      });
    },
  },
  {
    title: 'a restored cluster is backed up although a download from the old one is unanswered',
    async run() {
      const [log, silence] = [new BackedUpLog().write(), createSilence()];
      await whileFollowing(log, async () => {
        log.readBase = silence.request;
        log.store.objects.clear();
        log.write();
        await silence.waitForRequest();
        const restored = restore(log);
        await until('its backup', () => restored.recordCount > 0).finally(silence.timeOut);
      });
    },
  },
  {
    title: 'the last entries of a replaced cluster are still stored',
    async run() {
      const log = new BackedUpLog();
      await whileFollowing(log, async () => {
        const { put } = log.store;
        const silence = createSilence();
        log.store.put = silence.request;
        log.record = () => Promise.resolve();
        const { pullCount } = log.write(2);
        await silence.waitForRequest();
        await until('the pulls', () => log.pullCount > pullCount + 3);
        log.store.put = put;
        const restored = restore(log);
        await until('its backup', () => restored.recordCount > 0).finally(silence.timeOut);
      });
      assert.equal((await log.readCatalog()).lastIndex, log.index);
    },
  },
];
