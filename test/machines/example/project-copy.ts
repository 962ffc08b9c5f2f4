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

/** Extracts the files in the guide by concatenating the code blocks labelled with each path. */
export function readGuideFiles(): ReadonlyMap<string, string> {
  const page = readFileSync('docs/guides/custom-state-machines.md', 'utf8');
  const blocks = new Map<string, string[]>();
  for (const [, path = '', code = ''] of page.matchAll(/^```ts (\S+)\n(.*?)^```$/gms)) {
    blocks.set(path, [...(blocks.get(path) ?? []), code]);
  }
  return new Map([...blocks].map(([path, codes]) => [path, codes.join('\n')]));
}

/** Compiles only the tests that are needed. Compiling all would take three times as long. */
const copyTsconfig = {
  extends: './tsconfig.json',
  include: ['src', 'test/architecture', 'test/machines/runtime'],
};

/** A temporary copy of the project with the guide's example machine added. */
export class ProjectCopy {
  readonly folder = mkdtempSync(join(tmpdir(), 'gossip-raft-house-'));
  /** The files that the guide creates. `lines` holds the lines it appends to existing files. */
  readonly added: string[] = [];
  readonly lines: string[] = [];
  #variantCount = 0;

  constructor() {
    const supportFiles = ['docs', 'README.md', 'CONTRIBUTING.md', 'package.json', '.biome.json'];
    for (const part of ['src', 'test', 'proto', ...supportFiles, 'tsconfig.json']) {
      cpSync(part, join(this.folder, part), { recursive: true });
    }
    symlinkSync(resolve('node_modules'), join(this.folder, 'node_modules'));
    writeFileSync(join(this.folder, 'copy.json'), JSON.stringify(copyTsconfig));
    for (const [path, text] of readGuideFiles()) this.#put(path, text);
  }

  #put(path: string, text: string): void {
    const target = join(this.folder, path);
    if (existsSync(target)) {
      this.lines.push(...text.trimEnd().split('\n'));
      appendFileSync(target, text);
      return;
    }
    this.added.push(path);
    mkdirSync(dirname(target), { recursive: true });
    writeFileSync(target, text);
  }

  /** Runs a tool from node_modules in the copy. Returns its output only if it fails. */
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

  /** Imports a compiled module from the copy. The module's type is not checked. */
  load<Module>(path: string, folder = this.folder): Promise<Module> {
    return import(pathToFileURL(join(folder, 'dist', path)).href) as Promise<Module>;
  }

  /** Copies the compiled output, applies text replacements, and returns the new directory. */
  createVariant(changes: readonly (readonly [path: string, from: string, to: string])[]): string {
    this.#variantCount += 1;
    const folder = join(this.folder, `planted-${this.#variantCount}`);
    cpSync(join(this.folder, 'dist/src'), join(folder, 'dist/src'), { recursive: true });
    cpSync(join(this.folder, 'package.json'), join(folder, 'package.json'));
    for (const [path, from, to] of changes) {
      const target = join(folder, 'dist', path);
      const text = readFileSync(target, 'utf8');
      if (!text.includes(from)) throw new Error(`${path} does not contain: ${from}`);
      writeFileSync(target, text.replace(from, to));
    }
    return folder;
  }

  remove(): void {
    rmSync(this.folder, { recursive: true, force: true });
  }
}
