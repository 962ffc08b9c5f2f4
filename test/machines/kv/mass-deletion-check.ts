import type { Operation } from '../../../src/machines/runtime/registry.ts';
import { putKey } from '../../fixtures/commands.ts';
import { LogHarness } from '../runtime/log-harness.ts';

const keyCount = 1000;

/**
 * Compacts a history with so many deletions that all tombstones are scanned. Exactly those of the
 * retained revisions must remain.
 */
export function checkMassCompaction(): string | undefined {
  const log = new LogHarness();
  log.open();
  const keys = Array.from({ length: keyCount }, (_, number) => `key-${1000 + number}`);
  const deleteRange = (start: string, end: string): Operation =>
    ({ op: 'keys.delete', start, end, wantsPrevious: false }) as Operation;
  log.do(...keys.map(key => putKey(key, 'first')));
  log.do(deleteRange('key-', 'key.'));
  const deletedTwice = keys.slice(100, 200);
  log.do(...deletedTwice.map(key => putKey(key, 'second')));
  log.do(deleteRange('key-', 'key.'));
  log.do({ op: 'keys.compact', revision: 3 });
  const remainingKeys = Array.from(log.keys.deleted.entries(), ([key]) => key);
  return remainingKeys.join() === deletedTwice.join()
    ? undefined
    : `${remainingKeys.length} tombstones remain, expected ${deletedTwice.length}`;
}
