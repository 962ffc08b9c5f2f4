import { supportedFeatureLevel } from '../../../src/common/feature-levels.ts';
import { encodeCommand } from '../../../src/machines/runtime/command.ts';
import {
  applyEntry,
  createReplicatedState,
  UnreadableEntry,
} from '../../../src/machines/runtime/replicated-state.ts';

const unreadablePayloads = [
  Buffer.from([255, 255, 255]),
  encodeCommand({ type: 'raiseLevel', level: supportedFeatureLevel + 1 }),
];

/** Checks that an entry from a newer version throws. Skipping it would make the replica diverge. */
export function checkUnreadable(): string | undefined {
  for (const payload of unreadablePayloads) {
    const state = createReplicatedState();
    try {
      applyEntry(state, { index: 1, term: 1, wallMs: 1, kind: 'command', payload });
    } catch (error) {
      if (error instanceof UnreadableEntry && state.appliedIndex === 0) continue;
    }
    return `the unreadable entry ${payload.toString('hex')} was skipped`;
  }
  return undefined;
}
