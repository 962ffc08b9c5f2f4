import { decode, encode } from '../../../common/codec/codec.ts';
import {
  bytes,
  count,
  fields,
  flag,
  list,
  oneOf,
  optional,
  text,
} from '../../../common/codec/codecs.ts';
import type { CallEffect, TransactionEffects } from '../../contract/call-effects.ts';
import type { MachineQueryContext } from '../../contract/definition.ts';
import { reasonMaxBytes } from '../../contract/draft.ts';
import { customLimits } from '../../custom/limits.ts';

/** What the leader computed for the custom state machine commands in one log entry. */
export type EntryEffects = {
  /** The time that the commands saw. */
  readonly time: MachineQueryContext;
  /** One item for each transaction. */
  readonly transactions: readonly (TransactionEffects | undefined)[];
};

/** It must differ from all command codes in command.ts, and from the code in attribution.ts. */
const envelopeCode = 18;

const callEffectCodec = oneOf<CallEffect>('type', {
  done: {
    code: 1,
    shape: fields({
      fromStamp: count(),
      toStamp: count(),
      patch: optional(text({ max: customLimits.changeBytes })),
      result: optional(text({ max: customLimits.commandResultBytes })),
    }),
  },
  failed: { code: 2, shape: fields({ fromStamp: count(), reason: text({ max: reasonMaxBytes }) }) },
});

const envelopeCodec = fields({
  code: count(),
  time: fields({ nowMs: count(), wallMs: count() }),
  transactions: list(optional(fields({ succeeded: flag, calls: list(callEffectCodec) }))),
  command: bytes(),
});

export const hasEffects = (payload: Uint8Array): boolean => payload[0] === envelopeCode;

/** Wraps an encoded `transact` command, which may be attributed. Requires feature level 10. */
export const addEffects = (command: Uint8Array, { time, transactions }: EntryEffects): Buffer =>
  encode(envelopeCodec, { code: envelopeCode, time, transactions, command });

/** Splits a payload from `addEffects`. Throws `MalformedBytes`. */
export const readEffects = (payload: Uint8Array): EntryEffects & { readonly command: Uint8Array } =>
  decode(envelopeCodec, payload);
