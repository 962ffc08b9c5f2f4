import type { ClusterClient } from '../../client/cluster-client.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { sleep } from '../../common/platform/abort.ts';
import { getOutcome } from '../clients/application.ts';
import { readCurrentPage } from '../clients/pages.ts';
import { assertInvariant } from '../core/failure.ts';
import type { Generation } from './generation.ts';

const toText = ({ data }: { readonly data: Uint8Array }): string => Buffer.from(data).toString();

/**
 * Copies the journal with the shipped client, from a server beside it. Only its `history` tells it of
 * a restore, and its copy must still be the start of each cluster's journal.
 */
export class SurvivingReader {
  #entries: readonly string[] = [];
  #history: string | undefined;

  async run(generation: Generation, cluster: ClusterClient, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await this.#extendCopy(generation, cluster).catch(error => this.#recover(generation, error));
      await sleep(generation.env.options.timings.electionTimeoutMs / 2, signal);
    }
  }

  async #extendCopy({ env, servers }: Generation, cluster: ClusterClient): Promise<void> {
    // Without a history, no position survives a restore.
    const known = this.#history === undefined ? [] : this.#entries;
    const range = { from: known.length + 1, limit: 20, history: this.#history };
    const page = await readCurrentPage(cluster, range, env);
    const copy = [...known, ...page.entries.map(toText)];
    assertInvariant(
      copy.length <= page.lastSeq,
      `a reader is past the journal's end ${page.lastSeq}`,
    );
    [this.#entries, this.#history] = [copy, page.history];
    const { endpoint } = servers.find(({ id }) => id === page.server) ?? {};
    endpoint?.readJournal({ from: 1, limit: copy.length, isDescending: false }, ({ entries }) => {
      const offset = entries.findIndex((entry, at) => toText(entry) !== copy[at]);
      assertInvariant(offset < 0, `a reader has kept entry ${offset + 1} of another history`);
    });
  }

  #recover({ env }: Generation, error: unknown): void {
    getOutcome(error);
    if (!(error instanceof ClusterError) || error.code !== 'restored') return;
    env.coverage.increment('reader told of a restore');
    this.#entries = this.#entries.slice(0, error.lastShared ?? 0);
  }
}
