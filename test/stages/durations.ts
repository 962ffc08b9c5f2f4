import { existsSync, readFileSync, writeFileSync } from 'node:fs';

/** What one test file took. The CPU time includes its child processes. */
export type Duration = { readonly seconds: number; readonly cpuSeconds: number };

const path = 'test/stages/durations.tsv';
export const isRecording = process.env['RECORD_DURATIONS'] === '1';

/** The recorded duration of each test file. It only orders the queue, and a file may lack one. */
export function readDurations(): ReadonlyMap<string, Duration> {
  const [, ...rows] = readFileSync(path, 'utf8').trimEnd().split('\n');
  return new Map(
    rows.map(row => {
      const [file = '', seconds, cpuSeconds] = row.split('\t');
      return [file, { seconds: Number(seconds), cpuSeconds: Number(cpuSeconds) }];
    }),
  );
}

/** Replaces the durations of the measured files, and drops those of deleted files. */
export function recordDurations(measured: ReadonlyMap<string, Duration>): void {
  const rows = [...new Map([...readDurations(), ...measured])]
    .filter(([file]) => existsSync(file))
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(
      ([file, { seconds, cpuSeconds }]) =>
        `${file}\t${seconds.toFixed(1)}\t${cpuSeconds.toFixed(1)}\n`,
    );
  writeFileSync(path, `file\tseconds\tcpuSeconds\n${rows.join('')}`);
}
