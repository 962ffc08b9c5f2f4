import { execFile } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { checkIsolation, testIsolated } from '../../fixtures/namespaces.ts';
import { testUnless } from '../../fixtures/prerequisites.ts';
import { fetchWithCa } from '../../fixtures/test-security.ts';
import { until } from '../../fixtures/until.ts';

/** Runs a program and returns its output. Rejects with its stderr if it fails. */
export async function run(program: string, ...args: readonly string[]): Promise<string> {
  return (await promisify(execFile)(program, args)).stdout.trim();
}

export const createDirectory = (): string => mkdtempSync(join(tmpdir(), 'gossip-raft-deploy-'));

/**
 * Declares a test that runs a file of this folder in private network, mount and PID namespaces.
 * `missing` is a further reason why it cannot run, as for `testUnless`. `prepare` runs first, outside
 * the namespaces, and so can use the network.
 */
export async function rerunIsolated(
  title: string,
  file: string,
  programs: readonly string[],
  missing?: string,
  prepare?: () => void,
) {
  testUnless(missing ?? (await checkIsolation(programs)))(title, async t => {
    t.timeout(25 * 60_000);
    prepare?.();
    const output = await testIsolated(`test/e2e/deployment/${file}`);
    t.log(output);
    t.regex(output, /\d+ tests? passed/);
  });
}

/** An HTTPS client with the CA and the admin token that `init` wrote to `directory`. */
export function createAdminClient(directory: string) {
  const read = (file: string): string => readFileSync(join(directory, file), 'utf8');
  const request = (url: string, init: { method?: string; body?: string; headers?: object } = {}) =>
    fetchWithCa(url, read('tls/ca.pem'), {
      ...init,
      headers: { ...(init.headers ?? { authorization: `Bearer ${read('admin.token').trim()}` }) },
    });
  return {
    request,
    put: async (origin: string, key: string, body: string): Promise<boolean> =>
      (await request(`${origin}/v1/kv/${key}`, { method: 'PUT', body })).ok,
    get: async (origin: string, key: string): Promise<string> =>
      (await request(`${origin}/v1/kv/${key}`)).text(),
    /** Calls the machine of `writeCounterMachine`, once the cluster has installed it. */
    count: (origin: string): Promise<number> =>
      until('the counter', async () => {
        const response = await request(`${origin}/v1/machines/counter/commands/add`, {
          method: 'POST',
        });
        return response.ok && ((await response.json()) as { result: number }).result;
      }),
    isHealthy: (origin: string): Promise<boolean> =>
      request(`${origin}/v1/cluster`).then(
        async response => ((await response.json()) as { health?: string }).health === 'GREEN',
        () => false,
      ),
  };
}

/** Writes a machine that adds `step`, which it imports from a CommonJS file. Returns its path. */
export function writeCounterMachine(directory: string, step: number): string {
  const path = join(directory, 'my counter.mjs');
  const source = `import { defineMachine } from 'gossip-raft/machine';
    import step from './step.cjs';
    const commands = { add: state => (state.count += step) };
    export default defineMachine({ name: 'counter', version: 1, initial: { count: 0 }, commands });`;
  writeFileSync(join(directory, 'step.cjs'), `require('node:os'); module.exports = ${step};`);
  writeFileSync(path, source);
  return path;
}

/** Copies the build and inserts a statement that runs whenever a server starts. */
export function createRelease(statement: string): string {
  const root = createDirectory();
  for (const path of ['package.json', 'package-lock.json', 'LICENSE', 'proto', 'dist']) {
    cpSync(path, join(root, path), {
      recursive: true,
      filter: source => !['dist/test', 'dist/code-cache'].includes(source),
    });
  }
  symlinkSync(resolve('node_modules'), join(root, 'node_modules'));
  const hook = `\nif (process.argv[2] === 'server') ${statement};\n`;
  writeFileSync(
    join(root, 'dist/main.js'),
    readFileSync('dist/main.js', 'utf8').replace('\n', hook),
  );
  return root;
}

/** Replaces top-level settings of the configuration in `directory`. */
export function editConfiguration(directory: string, settings: object): void {
  const path = join(directory, 'cluster-configuration.json');
  writeFileSync(path, JSON.stringify({ ...JSON.parse(readFileSync(path, 'utf8')), ...settings }));
}

/** Returns a directory in which the manual's commands find the scripts and the build. */
export function createCheckout(): string {
  const root = createDirectory();
  cpSync('scripts', join(root, 'scripts'), { recursive: true });
  for (const name of ['dist', 'node_modules']) symlinkSync(resolve(name), join(root, name));
  return root;
}

/** Runs shell commands in a directory, which is also their home directory. */
export const runIn = (directory: string, script: string): Promise<string> =>
  run('env', `--chdir=${directory}`, `HOME=${directory}`, 'bash', '-ec', script);
