import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { overwriteInPlace } from '../drivers/overwrite.ts';
import { loadAgentState, readJson } from './state-files.ts';

/**
 * Keeps a routing table on disk. A server that restarts without a majority has an old state, so its
 * agent needs this copy to serve the instances that are still running.
 */
export class SavedTable<Table> {
  /** The previous agent's last table, if that agent left instances running or has handed over. */
  readonly inherited: Table | undefined;
  readonly #path: string;
  #savedText = '';

  constructor(folder: string, fileName: string, hasPredecessor = false) {
    this.#path = join(folder, fileName);
    const { boot, savedState } = loadAgentState(folder);
    const hasInstances = savedState?.boot === boot && savedState.overlapping.length > 0;
    this.inherited =
      hasInstances || hasPredecessor ? (readJson(this.#path) as Table | undefined) : undefined;
  }

  save(table: Table): void {
    const text = JSON.stringify(table);
    if (text === this.#savedText) return;
    this.#savedText = text;
    try {
      overwriteInPlace(this.#path, text);
    } catch {
      // The next agent must not go back to an older table.
      rmSync(this.#path, { force: true });
    }
  }
}
