import { type ArchivedBatch, isHole } from '../../formats/journal-batch.ts';
import { countTrims, hasHoles } from '../../machines/journal/retention-state.ts';
import type { JournalState } from '../../machines/journal/state.ts';
import type { ReplicatedState } from '../../machines/runtime/replicated-state.ts';
import type { TrimState } from '../../storage/metadata/metadata-document.ts';
import type { Archive } from '../core/environment.ts';
import { getJournalState, type JournalSources, UnreadableJournalError } from './journal-reader.ts';

/*
 * A hole has no stream, so only the state that made it can tell a reader what is missing. The
 * archive names that state, and an earlier one must not read its holes (protocol.md, rule 19).
 */

type Sources = Pick<JournalSources, 'state' | 'archive'>;

/** Two states of one history with equal marks have the same holes. */
export function getTrimMark(journal: JournalState): string {
  const { ruleVersion, forgottenBefore, groupFloors } = journal;
  return [
    countTrims(journal),
    ruleVersion,
    forgottenBefore,
    ...groupFloors.map(({ before }) => before),
  ].join();
}

/** Names a state. Returns undefined if it has trimmed no stream, and so makes no holes. */
export function nameTrimState(state: ReplicatedState): TrimState | undefined {
  const journal = getJournalState(state);
  if (!hasHoles(journal)) return undefined;
  return { index: state.appliedIndex, trimMark: getTrimMark(journal) };
}

/** Returns a state that hides every hole that this server has sent so far. */
export function findSentHolesState({ state, archive }: Sources): TrimState | undefined {
  const { holesState } = archive;
  return holesState !== undefined && holesState.index > state.appliedIndex
    ? holesState
    : nameTrimState(state);
}

/** Passes batches on their way into the archive, and records `maker` before the first hole. */
export function nameHoles(
  archive: Pick<Archive, 'raiseHolesState'>,
  maker: TrimState | undefined,
  batches: AsyncIterable<ArchivedBatch>,
): AsyncIterable<ArchivedBatch> {
  return maker === undefined ? batches : raiseBeforeHoles(archive, maker, batches);
}

async function* raiseBeforeHoles(
  archive: Pick<Archive, 'raiseHolesState'>,
  maker: TrimState,
  batches: AsyncIterable<ArchivedBatch>,
): AsyncGenerator<ArchivedBatch> {
  let isNamed = false;
  for await (const batch of batches) {
    if (!isNamed && isHole(batch)) {
      await archive.raiseHolesState(maker);
      isNamed = true;
    }
    yield batch;
  }
}

/**
 * Returns a check for a read that begins now. Call it after reading entries from `seq` on that may
 * include a hole. It throws UnreadableJournalError if a later state may have made that hole.
 */
export function createHoleGuard({ state, archive }: Sources): (seq: number) => void {
  const [{ appliedIndex }, journal] = [state, getJournalState(state)];
  return seq => {
    const { holesState } = archive;
    if (holesState === undefined || holesState.index <= appliedIndex) return;
    if (seq > archive.lastSeq || holesState.trimMark === getTrimMark(journal)) return;
    throw new UnreadableJournalError(
      seq,
      `its files reflect the trims up to log index ${holesState.index}, but it has applied only ` +
        `${appliedIndex}`,
    );
  };
}

/** Finds out whether the replay of a stopped server's log passes the state that made its holes. */
export class HolesStateSearch {
  readonly #state: ReplicatedState;
  /** Undefined once the replay has passed it. */
  #missing: TrimState | undefined;

  /** `state` must be that of a snapshot, and so committed. */
  constructor({ state, archive: { holesState } }: Sources) {
    this.#state = state;
    if (holesState !== undefined && holesState.index > state.appliedIndex)
      this.#missing = holesState;
    this.observe();
  }

  get missing(): TrimState | undefined {
    return this.#missing;
  }

  /** Call it after each entry. Its index proves nothing, because it need not be committed. */
  observe(): void {
    if (this.#missing === undefined) return;
    if (this.#missing.trimMark === getTrimMark(getJournalState(this.#state)))
      this.#missing = undefined;
  }
}
