import { execFileSync } from 'node:child_process';

/** The file of ours with this path, for a program of its own. */
export const moduleOf = (path: string): string =>
  new URL(`../../src/${path}.js`, import.meta.url).href;

/** What a script says that the system gives no more than so much (`ulimit`). */
export const sayLimited = (limit: string, script: string): string =>
  execFileSync(
    'sh',
    [
      ...['-c', `ulimit ${limit}; exec "$@"`, 'sh'],
      ...[process.execPath, '--input-type=module', '--eval', script],
    ],
    { encoding: 'utf8' },
  );
