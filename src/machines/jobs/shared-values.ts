import type { BullFields, BullRetention } from './bull/bull-fields.ts';
import type { JobRules } from './job.ts';

/*
 * The jobs of a backlog repeat a few names and options, which decoding turns into separate copies.
 * These functions return a recent equal value instead. Only memory use depends on that.
 */

const sharedTextMaxLength = 1024;
const sharedTextsMax = 512;
const sharedTexts = new Map<string, string>();

export function shareText<Text extends string | undefined>(text: Text): Text {
  if (text === undefined || text.length > sharedTextMaxLength) return text;
  const shared = sharedTexts.get(text);
  if (shared !== undefined) return shared as Text;
  if (sharedTexts.size === sharedTextsMax) sharedTexts.clear();
  sharedTexts.set(text, text);
  return text;
}

/** Creates a function that returns its previous result for an equal value. */
function shareWithPrevious<Value>(isEqual: (a: Value, b: Value) => boolean) {
  let previous: Value | undefined;
  return <Given extends Value | undefined>(value: Given): Given => {
    if (value === undefined) return value;
    if (previous === undefined || !isEqual(previous, value)) previous = value;
    return previous as Given;
  };
}

export const areRulesEqual = (a: JobRules, b: JobRules): boolean =>
  a.maxAttempts === b.maxAttempts &&
  a.leaseMs === b.leaseMs &&
  a.timeoutMs === b.timeoutMs &&
  a.backoff.kind === b.backoff.kind &&
  a.backoff.ms === b.backoff.ms &&
  a.backoff.maxMs === b.backoff.maxMs;

const areRetentionsEqual = (a: BullRetention, b: BullRetention): boolean =>
  a.count === b.count && a.ageMs === b.ageMs && a.limit === b.limit;

export const shareRules = shareWithPrevious(areRulesEqual);
const shareKeepCompleted = shareWithPrevious(areRetentionsEqual);
const shareKeepFailed = shareWithPrevious(areRetentionsEqual);

/** The literal also gives every result one compact hidden class. */
export const shareSpecValues = (spec: BullFields['spec']): BullFields['spec'] => ({
  name: shareText(spec.name),
  options: shareText(spec.options),
  timestampMs: spec.timestampMs,
  attempts: spec.attempts,
  parent: spec.parent,
  scheduler: spec.scheduler,
  keepCompleted: shareKeepCompleted(spec.keepCompleted),
  keepFailed: shareKeepFailed(spec.keepFailed),
  id: spec.id,
  deduplicationId: spec.deduplicationId,
  isAdopted: spec.isAdopted,
});
