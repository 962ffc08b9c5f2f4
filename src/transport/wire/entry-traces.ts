import type { EntryTrace__Output as EntryTrace } from '../generated/gossipraft/EntryTrace.ts';

/*
 * The encodings of journal entries are fixed, so a reply carries their trace contexts beside them.
 */

type Traced = { trace?: string | undefined };

/** Lists the trace contexts of journal entries, once for each run of entries that share one. */
export function writeEntryTraces(entries: readonly unknown[]): EntryTrace[] {
  const runs: EntryTrace[] = [];
  let run: EntryTrace | undefined;
  for (let offset = 0; offset < entries.length; offset += 1) {
    const { trace } = entries[offset] as Traced;
    if (trace === undefined) run = undefined;
    else if (trace === run?.trace) run.count += 1;
    else {
      run = { offset, count: 1, trace };
      runs.push(run);
    }
  }
  return runs;
}

/** Adds `trace` to those of a reply's freshly decoded entries that have one. */
export function attachEntryTraces<Entries extends readonly unknown[]>(
  entries: Entries,
  runs: readonly EntryTrace[] = [],
): Entries {
  for (const { offset, count, trace } of runs)
    for (const entry of entries.slice(offset, offset + count)) (entry as Traced).trace = trace;
  return entries;
}
