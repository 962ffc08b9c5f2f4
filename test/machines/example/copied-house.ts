import { execFileSync } from 'node:child_process';
import {
  appendFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';

/** What the page says of each file, from its first piece to its last. */
export function filesOfPage(): ReadonlyMap<string, string> {
  const page = readFileSync('docs/adding-a-machine.md', 'utf8');
  const pieces = new Map<string, string[]>();
  for (const [, path = '', code = ''] of page.matchAll(/^```ts (\S+)\n(.*?)^```$/gms)) {
    pieces.set(path, [...(pieces.get(path) ?? []), code]);
  }
  return new Map([...pieces].map(([path, codes]) => [path, codes.join('\n')]));
}

/** All tests would take three times as long. */
const compiledThere = {
  extends: './tsconfig.json',
  include: ['src', 'test/architecture', 'test/machines/runtime'],
};

/** A copy of the program and its tests into which the machine of the page has been put. */
export class CopiedHouse {
  readonly folder = mkdtempSync(join(tmpdir(), 'gossip-raft-house-'));
  /** Files that the page has added, and lines that it has added to others. */
  readonly added: string[] = [];
  readonly lines: string[] = [];
  #planted = 0;

  constructor() {
    const papers = ['docs', 'README.md', 'CONTRIBUTING.md', 'package.json', '.biome.json'];
    for (const part of ['src', 'test', 'proto', ...papers, 'tsconfig.json']) {
      cpSync(part, join(this.folder, part), { recursive: true });
    }
    symlinkSync(resolve('node_modules'), join(this.folder, 'node_modules'));
    writeFileSync(join(this.folder, 'copy.json'), JSON.stringify(compiledThere));
    for (const [path, text] of filesOfPage()) this.#put(path, text);
  }

  #put(path: string, text: string): void {
    const place = join(this.folder, path);
    if (existsSync(place)) {
      this.lines.push(...text.trimEnd().split('\n'));
      appendFileSync(place, text);
      return;
    }
    this.added.push(path);
    mkdirSync(dirname(place), { recursive: true });
    writeFileSync(place, text);
  }

  /** Runs a program of the packages there, from its folder; what it has printed when it fails. */
  run(program: string, ...flags: readonly string[]): string | undefined {
    const path = resolve('node_modules', program);
    try {
      const options = { cwd: this.folder, encoding: 'utf8', stdio: 'pipe' } as const;
      execFileSync(process.execPath, [path, ...flags], options);
      return undefined;
    } catch (error) {
      const { stdout, stderr } = error as { stdout: string; stderr: string };
      return `${stdout}${stderr}`;
    }
  }

  /** A module of what was compiled there. The caller says what it is. */
  load<Module>(path: string, folder = this.folder): Promise<Module> {
    return import(pathToFileURL(join(folder, 'dist', path)).href) as Promise<Module>;
  }

  /** Another copy of what was compiled, with some text of some of its files changed. */
  changed(changes: readonly (readonly [path: string, from: string, to: string])[]): string {
    this.#planted += 1;
    const folder = join(this.folder, `planted-${this.#planted}`);
    cpSync(join(this.folder, 'dist/src'), join(folder, 'dist/src'), { recursive: true });
    cpSync(join(this.folder, 'package.json'), join(folder, 'package.json'));
    for (const [path, from, to] of changes) {
      const place = join(folder, 'dist', path);
      const text = readFileSync(place, 'utf8');
      if (!text.includes(from)) throw new Error(`${path} does not say: ${from}`);
      writeFileSync(place, text.replace(from, to));
    }
    return folder;
  }

  remove(): void {
    rmSync(this.folder, { recursive: true, force: true });
  }
}
