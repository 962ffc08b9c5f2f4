import { execFile } from 'node:child_process';
import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import ts from 'typescript';
import { parseResult } from './child-result.ts';
import type { Mutant } from './mutant.ts';

/** Copy these directories entirely, because a list of files would go out of date. */
const folders = ['src', 'test'];
const isNeeded = (path: string): boolean => !/\.(map|d\.ts)$|^dist\/test\/e2e/.test(path);

/** A copy of the compiled project to which mutants are applied one at a time. */
export class MutantBuild {
  readonly folder: string;
  #mutatedFiles: readonly string[] = [];

  constructor(name: string) {
    this.folder = join('dist/mutants', name);
    this.remove();
    for (const folder of folders) {
      const options = { recursive: true, filter: isNeeded };
      cpSync(join('dist', folder), join(this.folder, folder), options);
    }
  }

  /** Reverts the previous mutant and applies this one. */
  apply(mutant: Mutant): void {
    for (const file of this.#mutatedFiles) cpSync(join('dist', file), join(this.folder, file));
    const sources = [...applyEdits(mutant)].map(
      ([file, source]) => [file.replace(/\.ts$/, '.js'), source] as const,
    );
    this.#mutatedFiles = sources.map(([file]) => file);
    for (const [file, source] of sources) {
      writeFileSync(join(this.folder, file), transpile(source));
    }
  }

  /** Runs a script from `test/mutants` inside this build and parses its output. */
  async run<Output>(script: string, args: readonly string[]): Promise<Output> {
    const path = join(this.folder, 'test/mutants', script);
    // Node.js caches bytecode there, and compiles a changed file again.
    const env = { ...process.env, NODE_COMPILE_CACHE: join(this.folder, 'compile-cache') };
    const { stdout } = await promisify(execFile)(process.execPath, [path, ...args], { env });
    return parseResult(stdout);
  }

  remove(): void {
    rmSync(this.folder, { recursive: true, force: true });
  }
}

/** Returns the mutated sources by path. Throws unless each edit matches exactly once. */
export function applyEdits({ name, edits }: Mutant): ReadonlyMap<string, string> {
  const sources = new Map<string, string>();
  for (const { file, from, to } of edits) {
    const source = sources.get(file) ?? readFileSync(file, 'utf8');
    const matchCount = source.split(from).length - 1;
    if (matchCount !== 1)
      throw new Error(`mutant "${name}" matches ${file} ${matchCount} times, expected once`);
    sources.set(
      file,
      source.replace(from, () => to),
    );
  }
  return sources;
}

const transpile = (source: string): string =>
  ts.transpileModule(source, {
    compilerOptions: {
      target: ts.ScriptTarget.ES2025,
      module: ts.ModuleKind.ESNext,
      rewriteRelativeImportExtensions: true,
      verbatimModuleSyntax: true,
    },
  }).outputText;
