import type { Exchange } from './scenario.ts';

const skippedNumber = /(?<="(?:seq|first|last|next|first_kept)":|[?&](?:from|after)=)\d{16}/g;

/**
 * Up to 0.10.0, a restored journal continued after `lastKept`. It now continues from a multiple of
 * 1,000, so move the later numbers back.
 */
export const undoSkip = (exchanges: readonly Exchange[], lastKept: number): Exchange[] =>
  JSON.parse(
    JSON.stringify(exchanges).replace(skippedNumber, text => `${lastKept + (Number(text) % 1000)}`),
  );
