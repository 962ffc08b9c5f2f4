import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import Module, { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { cachedDataVersionTag, deserialize, serialize } from 'node:v8';
import { Script, type ScriptOptions } from 'node:vm';
import zlib from 'node:zlib';
import { renameSync, rmSync } from '../../common/platform/held-files.ts';
import { withDefaultFlags } from './v8-flags.ts';

/*
 * Caches V8's bytecode for a CommonJS file and its dependencies. Node's own compile cache keeps a
 * file for each module, and loads the servers' code more slowly.
 */

/** Bytecode by source checksum and path. V8 itself compares only the length of the source. */
type Entries = Map<string, Buffer>;
type Compile = (this: Module, source: string, path: string, format?: string) => unknown;

const checksumBytes = 4;
const filePrefix = `${process.version}-${process.arch}-`;

export type CachedModule = {
  readonly exports: unknown;
  /**
   * Rewrites the cache if a loaded file was missing from it or outdated. A late call also caches
   * the functions that V8 has compiled on demand.
   */
  saveCache(): void;
};

/**
 * Loads a file with the cache in `directory`. The cache is executable code, so the directory must
 * be as trusted as the file.
 */
export function requireWithCodeCache(path: string, directory: string): CachedModule {
  // Node.js reads source maps only in its own compile step.
  if (process.sourceMapsEnabled || process.env['NODE_DISABLE_COMPILE_CACHE']) {
    return { exports: createRequire(path)(path), saveCache: () => undefined };
  }
  // The tag covers V8's version and flags and the CPU's features.
  const cachePath = join(directory, `${filePrefix}${cachedDataVersionTag()}.bin`);
  const loader = new CachingLoader(path, readEntries(cachePath));
  const saveCache = (): void => {
    // Under sudo, the cache would leave files in the installation that its owner cannot delete.
    // Windows reports the owner 0 for every file.
    if (
      loader.takeHasMisses() &&
      statSync(path, { throwIfNoEntry: false })?.uid === (process.geteuid?.() ?? 0)
    ) {
      writeEntries(cachePath, () => loader.createEntries());
    }
  };
  return { exports: loader.require(path), saveCache };
}

/** Loads modules for the file at `rootPath`. Modules that other code loads later are not cached. */
class CachingLoader {
  readonly #rootPath: string;
  readonly #entries: Entries;
  readonly #scripts = new Map<string, Script>();
  #hasMisses = false;

  constructor(rootPath: string, entries: Entries) {
    this.#rootPath = rootPath;
    this.#entries = entries;
  }

  readonly require = (id: string): unknown => {
    const prototype = Module.prototype as Module & { _compile: Compile };
    const compile = prototype._compile;
    const loader = this;
    prototype._compile = function (source, filename, format) {
      const script = loader.#compile(source, filename, format);
      if (script === undefined) return compile.call(this, source, filename, format);
      const require = filename === loader.#rootPath ? loader.require : createRequire(filename);
      const args = [this.exports, require, this, filename, dirname(filename)];
      return script.runInThisContext().apply(this.exports, args);
    };
    try {
      return withDefaultFlags(() => createRequire(this.#rootPath)(id));
    } finally {
      prototype._compile = compile;
    }
  };

  /** Returns whether a file was compiled from source since the last call. */
  takeHasMisses(): boolean {
    const hasMisses = this.#hasMisses;
    this.#hasMisses = false;
    return hasMisses;
  }

  /** Returns the bytecode of the loaded files, and keeps the entries that other commands need. */
  createEntries(): Entries {
    return withDefaultFlags(() => {
      for (const [key, script] of this.#scripts) this.#entries.set(key, script.createCachedData());
      return this.#entries;
    });
  }

  #compile(source: string, filename: string, format: string | undefined): Script | undefined {
    const key = `${zlib.crc32(source)} ${filename}`;
    const cachedData = this.#entries.get(key);
    // A new version of the root file starts a new cache, so that old entries do not accumulate.
    if (cachedData === undefined && filename === this.#rootPath) this.#entries.clear();
    const script = tryCompile(source, format, { filename, cachedData });
    if (script === undefined) return undefined;
    this.#scripts.set(key, script);
    this.#hasMisses ||= script.cachedDataRejected !== false;
    return script;
  }
}

/** Returns undefined for a file that Node.js must compile itself. */
function tryCompile(
  source: string,
  format: string | undefined,
  options: ScriptOptions,
): Script | undefined {
  // A `Script` that comes from cached bytecode cannot call `import()`.
  if (options.cachedData === undefined && /\bimport\([^)]/.test(source)) return undefined;
  if ((format ?? 'commonjs') !== 'commonjs') return undefined;
  try {
    return new Script(Module.wrap(source), options);
  } catch {
    // The file has a shebang or ES module syntax, or Node.js will report the syntax error.
    return undefined;
  }
}

function readEntries(path: string): Entries {
  try {
    const bytes = readFileSync(existsSync(path) ? path : findSimilarCache(path));
    const payload = bytes.subarray(checksumBytes);
    // V8 does not verify bytecode, and a corrupt copy can crash it.
    if (zlib.crc32(payload) === bytes.readUInt32LE()) return deserialize(payload);
  } catch {
    // A missing or unreadable cache only costs time.
  }
  return new Map();
}

/**
 * An image may have been built on a CPU with other features. They change the tag but not the
 * bytecode, and V8 itself rejects bytecode from other flags.
 */
function findSimilarCache(path: string): string {
  const names = readdirSync(dirname(path));
  const similar = names.find(name => name.startsWith(filePrefix) && name.endsWith('.bin'));
  return similar === undefined ? path : join(dirname(path), similar);
}

function writeEntries(path: string, createEntries: () => Entries): void {
  const temporaryPath = `${path}.${process.pid}`;
  try {
    mkdirSync(dirname(path), { recursive: true, mode: 0o755 });
    // Fail before serializing if the installation is read-only.
    writeFileSync(temporaryPath, '', { mode: 0o644 });
  } catch {
    return;
  }
  try {
    const payload = serialize(createEntries());
    const checksum = Buffer.alloc(checksumBytes);
    checksum.writeUInt32LE(zlib.crc32(payload));
    writeFileSync(temporaryPath, Buffer.concat([checksum, payload]));
    renameSync(temporaryPath, path);
  } catch {
    rmSync(temporaryPath, { force: true });
  }
}
