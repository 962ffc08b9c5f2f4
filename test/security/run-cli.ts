import { execFile } from 'node:child_process';
import { resolve } from 'node:path';

/** Runs a command line in `cwd`. Returns its stdout, or rejects with its stderr. */
export const runCli = (cwd: string, line: string, input = ''): Promise<string> =>
  new Promise((done, fail) => {
    const args = [resolve('dist/main.js'), ...line.split(' ')];
    const child = execFile(process.execPath, args, { cwd }, (error, stdout, stderr) =>
      error ? fail(new Error(stderr)) : done(stdout),
    );
    child.stdin?.on('error', () => undefined).end(input);
  });
