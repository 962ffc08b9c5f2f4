import { overlaps, type SeqRanges } from '../../common/seq-range.ts';
import type { CreatedHost } from '../../host/create-host.ts';
import { type JournalInventory, takeInventory } from '../../host/journal/journal-inventory.ts';
import type { JournalArchive } from '../../storage/archive/journal-archive.ts';

type Context = Pick<CreatedHost, 'applyLoop' | 'log' | 'host' | 'journalRepair'> & {
  readonly archive: JournalArchive;
};

/** Tells which journal entries this server can read, and verifies archive files on request. */
export class ArchiveChecker {
  readonly #context: Context;
  /** The verifications in progress, by path. Concurrent requests share them. */
  readonly #reads = new Map<string, Promise<string | undefined>>();

  constructor(context: Context) {
    this.#context = context;
  }

  /** First reads the files that overlap `verified`, one at a time. Rejects if it is cancelled. */
  async check(verified: SeqRanges, isCancelled: () => boolean): Promise<JournalInventory> {
    const { archive, applyLoop, log, host, journalRepair } = this.#context;
    const files = archive.files.filter(file => verified.some(range => overlaps(range, file)));
    let isDamaged = false;
    for (const file of files) {
      if (isCancelled() || host.isStopped) throw new Error('the verification was cancelled');
      const read = this.#reads.getOrInsertComputed(file.path, () =>
        archive.verifyFile(file).finally(() => this.#reads.delete(file.path)),
      );
      if ((await read) !== undefined) isDamaged = true;
    }
    // The first call can join a pass that began before the damage was known.
    if (isDamaged) await journalRepair.run().then(() => journalRepair.run());
    return takeInventory({ state: applyLoop.state, log, archive });
  }
}
