import { JournalPurger } from '../../../src/host/retention/journal-purger.ts';
import { JournalUsage } from '../../../src/host/retention/journal-usage.ts';
import type { JournalFixture } from '../journal/journal-fixture.ts';

export const readDisk = ({ disk }: JournalFixture) =>
  disk
    .paths()
    .map(path => disk.content(path).toString('latin1'))
    .join();

/** Its waits for readers end at once. */
export function createPurger({ sources }: JournalFixture, usage = new JournalUsage(sources)) {
  const after = (_: number, run: () => void) => {
    run();
    return () => undefined;
  };
  return new JournalPurger({ ...sources, timers: { ...sources.timers, after } }, usage);
}

export const purge = (server: JournalFixture, purger = createPurger(server)) =>
  purger.purge({
    purgeLog: () => server.save(),
    onStep: () => Promise.resolve(),
    includesGroups: true,
  });
