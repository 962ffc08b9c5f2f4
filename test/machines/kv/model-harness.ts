import { supportedFeatureLevel } from '../../../src/common/feature-levels.ts';
import {
  getKeysData,
  type KeyData,
  type KeysData,
} from '../../../src/simulation/models/keys/data.ts';
import { ModelAborted, type ModelDraft } from '../../../src/simulation/models/model-draft.ts';
import {
  commitDraft,
  createEmptyStates,
  createModelDraft,
} from '../../../src/simulation/models/model-transaction.ts';

type KeyChange = {
  readonly key: string;
  readonly revision: number;
  readonly before: KeyData | undefined;
  readonly after: KeyData | undefined;
};

/**
 * Runs the simulator's reference models without a log. They use plain maps, full copies and linear
 * scans, and define the results that the real machines must return.
 */
export class ModelHarness {
  #states = createEmptyStates();
  #index = 0;
  /** The keys as they were at each revision. */
  readonly keysByRevision = new Map<number, ReadonlyMap<string, KeyData>>([[0, new Map()]]);
  readonly changes: KeyChange[] = [];

  get draft(): ModelDraft {
    return createModelDraft(
      { term: 1, index: this.#index, nowMs: 0, wallMs: 0, level: supportedFeatureLevel },
      this.#states,
    );
  }

  get keys(): KeysData {
    return getKeysData(this.draft);
  }

  /** Runs one transaction and returns its result or abort reason. */
  run<Result>(body: (draft: ModelDraft) => Result): Result | string {
    this.#index += 1;
    const draft = this.draft;
    try {
      const result = body(draft);
      this.#commit(draft);
      return result;
    } catch (error) {
      if (error instanceof ModelAborted) return error.reason;
      throw error;
    }
  }

  #commit(draft: ModelDraft): void {
    const { keys: before } = this.keys;
    const { keys: after, touched } = getKeysData(draft);
    this.#states = commitDraft(draft);
    const { revision } = this.keys;
    this.keysByRevision.set(revision, after);
    for (const key of touched) {
      const change = { key, revision, before: before.get(key), after: after.get(key) };
      if (change.before !== undefined || change.after !== undefined) this.changes.push(change);
    }
  }
}
