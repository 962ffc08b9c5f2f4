import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { cpSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { gzipSync } from 'node:zlib';
import { detectPlatform } from './host.js';

export const checkoutRoot = fileURLToPath(new URL('../..', import.meta.url));
const archiveMaxBytes = 512 * 1024 * 1024;

/** A built checkout, packaged with its dependencies so that hosts need no registry. */
export class Release {
  #files;
  #archives = new Map();

  constructor(root) {
    this.root = root;
    this.main = join(root, 'dist/main.js');
    if (!existsSync(this.main)) {
      throw new Error(`${this.main} does not exist; run "npm ci" in that checkout`);
    }
    const list = (directory, pattern, options) =>
      readdirSync(join(root, directory), options)
        .filter(name => pattern.test(name))
        .map(name => `${directory}/${name}`);
    this.#files = [
      ...['package.json', 'package-lock.json', 'LICENSE'],
      ...list('dist', /\.c?js(\.map)?$/),
      // The library, which a custom state machine may import.
      ...list('dist/src', /\.c?js$/, { recursive: true }),
      ...list('proto', /./),
    ].sort((a, b) => (a < b ? -1 : 1));
    const hash = createHash('sha256');
    for (const file of this.#files) hash.update(file).update(this.#read(file));
    const { version, engines } = JSON.parse(this.#read('package.json'));
    /** The version and a content hash, which distinguishes builds of one version. */
    this.id = `${version}-${hash.digest('hex').slice(0, 12)}`;
    this.nodeVersionMin = engines.node.replace('>=', '');
  }

  /** Returns a gzipped tar archive for a platform such as `linux-x64-glibc`. */
  archive(platform) {
    if (!this.#archives.has(platform)) {
      const tar = platform === detectPlatform() ? this.#packInstalled() : this.#packFor(platform);
      this.#archives.set(platform, gzipSync(tar, { level: 1 }));
    }
    return this.#archives.get(platform);
  }

  /** Loads a module of the release, by its path in `dist/src`. */
  import(path) {
    return import(pathToFileURL(join(this.root, 'dist/src', path)));
  }

  #read(file) {
    return readFileSync(join(this.root, file), 'utf8');
  }

  #packInstalled() {
    const paths = [];
    const { packages } = JSON.parse(this.#read('package-lock.json'));
    for (const [path, { dev, optional, devOptional, version }] of Object.entries(packages)) {
      const manifest = join(path, 'package.json');
      const isInstalled = existsSync(join(this.root, manifest));
      if (path === '' || dev || ((optional || devOptional) && !isInstalled)) continue;
      if (!isInstalled || JSON.parse(this.#read(manifest)).version !== version) {
        throw new Error(`${path} does not match package-lock.json; run "npm ci" in ${this.root}`);
      }
      // A nested package is archived with its parent.
      if (!path.includes('/node_modules/')) paths.push(path);
    }
    return pack(this.root, [...this.#files, ...paths]);
  }

  /** Native addons differ between platforms, so npm has to fetch those of the host. */
  #packFor(platform) {
    const [os, cpu, libc] = platform.split('-');
    const cwd = mkdtempSync(join(tmpdir(), 'gossip-raft-release-'));
    try {
      for (const file of this.#files) cpSync(join(this.root, file), join(cwd, file));
      const target = [`--os=${os}`, `--cpu=${cpu}`, ...(libc ? [`--libc=${libc}`] : [])];
      const flags = ['--omit=dev', '--ignore-scripts', '--prefer-offline', '--no-audit'];
      execFileSync('npm', ['ci', ...flags, ...target], { cwd, stdio: 'pipe' });
      return pack(cwd, [...this.#files, 'node_modules']);
    } finally {
      rmSync(cwd, { recursive: true });
    }
  }
}

const pack = (cwd, paths) =>
  execFileSync('tar', ['-cf', '-', ...paths], { cwd, maxBuffer: archiveMaxBytes });
