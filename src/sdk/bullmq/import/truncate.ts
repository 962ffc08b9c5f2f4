import type { Imported } from '../../../machines/bullmq/import-records.ts';
import { bullReasonMaxBytes, stacktraceMaxBytes } from '../../../machines/jobs/bull/bull-fields.ts';
import { logLineMaxBytes, logMaxBytes, logMaxLines } from '../../../machines/jobs/job-log.ts';
import { shorten, shortenStacks } from '../shorten.ts';

/** Shortens a job's log, failure reason and stacks, as the backend does when a worker sends them. */
export function truncateJob(job: Imported<'job'>): Imported<'job'> {
  const { failedReason, stacktrace, logs } = job;
  return {
    ...job,
    failedReason: failedReason && shorten(failedReason, bullReasonMaxBytes),
    stacktrace: stacktrace && truncateStacktrace(stacktrace),
    logs: truncateLog(logs),
  };
}

function truncateStacktrace(json: string): string {
  if (Buffer.byteLength(json) <= stacktraceMaxBytes) return json;
  try {
    return JSON.stringify(shortenStacks(JSON.parse(json)));
  } catch {
    // The check reports a value that is not a list of stacks as too long.
    return json;
  }
}

function truncateLog(log: readonly string[]): string[] {
  const lines = log.slice(-logMaxLines).map(line => shorten(line, logLineMaxBytes));
  let bytes = 0;
  const lastDropped = lines.findLastIndex(line => {
    bytes += Buffer.byteLength(line);
    return bytes > logMaxBytes;
  });
  return lines.slice(lastDropped + 1);
}
