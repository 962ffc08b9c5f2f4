import { execFileSync } from 'node:child_process';

/** Returns the URL of a compiled source module, for importing in a child process. */
export const moduleUrl = (path: string): string =>
  new URL(`../../../src/${path}.js`, import.meta.url).href;

/** Runs a script under a `ulimit` option and returns its stdout. */
export const runWithUlimit = (limit: string, script: string): string =>
  execFileSync(
    'sh',
    [
      ...['-c', `ulimit ${limit}; exec "$@"`, 'sh'],
      ...[process.execPath, '--input-type=module', '--eval', script],
    ],
    { encoding: 'utf8' },
  );
