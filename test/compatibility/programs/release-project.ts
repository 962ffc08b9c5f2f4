import { execFile } from 'node:child_process';
import {
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import type { ExecutionContext } from 'ava';
import { freePorts } from '../../fixtures/free-ports.ts';
import { extractRelease } from '../../fixtures/release-build.ts';
import { previousRelease } from '../release-table.ts';

export type Exit = {
  readonly isSuccess: boolean;
  readonly stdout: string;
  readonly stderr: string;
};

/** The fixed ports of examples and tests: the defaults, and port 1 for an unreachable server. */
const fixedPortPattern =
  /(127\.0\.0\.1:|localhost:|'localhost', port: )(?:1|800[01]|8100|5005\d)\b/g;
/** The default gateway, and that of a restored copy. */
const gatewayUrlPattern = /http:\/\/127\.0\.0\.1:8[01]00/g;
const runTimeoutMs = 280_000;

/**
 * A temporary directory with the manual and the tests of the previous release, in which the package
 * `gossip-raft` and the directory `dist` are the current build.
 */
export class ReleaseProject {
  readonly root: string;
  readonly #unusedPort: number;

  private constructor(root: string, unusedPort: number) {
    this.root = root;
    this.#unusedPort = unusedPort;
  }

  static async create(t: ExecutionContext): Promise<ReleaseProject> {
    const parent = realpathSync(mkdtempSync(join(tmpdir(), 'gossip-raft-release-')));
    t.teardown(() => rm(parent, { recursive: true, force: true, maxRetries: 10 }));
    const root = join(parent, 'project');
    mkdirSync(root);
    mkdirSync(join(parent, 'node_modules'));

    extractRelease(previousRelease, ['docs', 'src', 'test'], root);
    // Node.js finds the dependencies in the project, and the package one level up.
    symlinkSync(resolve('node_modules'), join(root, 'node_modules'));
    symlinkSync(resolve('.'), join(parent, 'node_modules/gossip-raft'));
    symlinkSync(resolve('dist'), join(root, 'dist'));
    const [port = 0] = await freePorts(1);
    const project = new ReleaseProject(root, port);
    project.write('package.json', JSON.stringify({ type: 'module', ava: { cache: false } }));
    const nodes = { n0: { host: '127.0.0.1', port } };
    project.write('cluster-configuration.json', JSON.stringify({ nodes }));
    return project;
  }

  read(path: string): string {
    return readFileSync(resolve(this.root, path), 'utf8');
  }

  write(path: string, text: string): void {
    mkdirSync(dirname(join(this.root, path)), { recursive: true });
    writeFileSync(join(this.root, path), text);
  }

  /**
   * Replaces the gateways' URLs with `gatewayUrl`, if given, and every other fixed port with a
   * reserved one. A program then cannot reach a cluster that a developer runs on this machine.
   */
  redirect(source: string, gatewayUrl?: string): string {
    const text = gatewayUrl ? source.replaceAll(gatewayUrlPattern, gatewayUrl) : source;
    return text.replaceAll(fixedPortPattern, (_, host) => `${host}${this.#unusedPort}`);
  }

  /** Runs Node.js in a directory of the project, until it exits or `signal` aborts. */
  runNode(
    directory: string,
    args: readonly string[],
    { signal, env }: { readonly signal?: AbortSignal; readonly env?: NodeJS.ProcessEnv } = {},
  ): Promise<Exit> {
    const variables = Object.entries(process.env).filter(([name]) => !/^GOSSIP_RAFT_/.test(name));
    const options = {
      cwd: join(this.root, directory),
      // With CI set, a test that lacks a prerequisite fails instead of being skipped.
      env: { ...Object.fromEntries(variables), ...env, CI: '1' },
      timeout: runTimeoutMs,
      maxBuffer: Number.POSITIVE_INFINITY,
      signal,
    };
    return new Promise(done => {
      execFile(process.execPath, args, options, (error, stdout, stderr) =>
        done({ isSuccess: error === null, stdout, stderr }),
      );
    });
  }
}
