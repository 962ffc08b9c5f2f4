/*
 * Installs the dependencies and builds the program, unless both are up to date. It needs only
 * Node.js and npm, and several terminals can run it at once. With --dev, it also installs the
 * development tools although the program is built.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';

process.chdir(join(import.meta.dirname, '..'));

const lockTimeoutMs = 30 * 60_000;

const getChangedMs = path => statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0;
const readPackages = path =>
  existsSync(path) ? JSON.parse(readFileSync(path, 'utf8')).packages : {};

/** A build writes this file last. */
function isBuilt() {
  const builtMs = getChangedMs('dist/.built');
  const sources = ['src', 'proto'].flatMap(folder =>
    readdirSync(folder, { recursive: true }).map(name => join(folder, name)),
  );
  return (
    builtMs > 0 && ['package-lock.json', ...sources].every(path => getChangedMs(path) <= builtMs)
  );
}

/** npm lists the packages in this file once it has installed them all. */
function isInstalled(needsTools) {
  const installed = readPackages('node_modules/.package-lock.json');
  return Object.entries(readPackages('package-lock.json')).every(
    ([path, { version, dev, optional, devOptional }]) =>
      path === '' ||
      optional ||
      ((dev || devOptional) && !needsTools) ||
      (installed[path] !== undefined && installed[path].version === version),
  );
}

/** Returns the npm command that must run next, if any. */
function findCommand() {
  const needsBuild = !isBuilt();
  if (!isInstalled(needsBuild || process.argv.includes('--dev')))
    return 'npm ci --include=dev --no-audit --no-fund';
  return needsBuild ? 'npm run --silent build' : undefined;
}

/** The operating system releases SQLite's lock when this process ends, however it does. */
function lock() {
  const database = new DatabaseSync('.build.lock');
  try {
    database.exec('BEGIN EXCLUSIVE');
  } catch {
    process.stderr.write('Waiting for another terminal, which installs or builds the program.\n');
    database.exec(`PRAGMA busy_timeout = ${lockTimeoutMs}; BEGIN EXCLUSIVE`);
  }
  return database;
}

if (findCommand() !== undefined) {
  using _ = lock();
  // The installation also builds, unless npm is set to ignore scripts.
  for (
    let step = 0, command = findCommand();
    command && step < 2;
    step += 1, command = findCommand()
  ) {
    process.stderr.write(`Running "${command}", which can take a few minutes.\n`);
    const { status } = spawnSync(command, { shell: true, stdio: ['ignore', 2, 2] });
    if (status !== 0) process.exit(status ?? 1);
  }
}
