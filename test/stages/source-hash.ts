import { createHash } from 'node:crypto';
import { readFileSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path/posix';

/** Files that only decide the order of work, so that no result depends on them. */
const hints = ['test/mutants/witnesses.json', 'test/stages/durations.tsv'];

type Source = { readonly digest: string; readonly references: readonly string[] };

/** Hashes test files with their helpers. It reads each file once, so later edits do not show. */
export class SourceHasher {
  readonly #root: string;
  readonly #sources = new Map<string, Source>();

  constructor(root = '.') {
    this.#root = root;
  }

  /**
   * Hashes `files`, and every file in `test` that they import or name, directly or not, except other
   * test files. The references of the files in `leaves` are not followed.
   */
  hash(files: readonly string[], leaves: readonly string[] = []): string {
    const reached = new Set(files);
    for (const path of reached)
      if (!leaves.includes(path)) for (const next of this.#read(path).references) reached.add(next);
    const lines = [...reached].map(path => `${path} ${this.#read(path).digest}`);
    return hashText(lines.sort((a, b) => (a < b ? -1 : 1)).join('\n'));
  }

  #read(path: string): Source {
    let source = this.#sources.get(path);
    if (source === undefined) {
      const content = readFileSync(join(this.#root, path));
      const references = path.endsWith('.ts') ? this.#listReferences(path, `${content}`) : [];
      source = { digest: hashText(content), references };
      this.#sources.set(path, source);
    }
    return source;
  }

  /** Tests also name files outside imports, such as data and the scripts of child processes. */
  #listReferences(from: string, text: string): string[] {
    return [...text.matchAll(/['"`]([\w./-]+\.\w+)(?=['"`])/g)]
      .map(([, name = '']) => name.replace(/^dist\//, '').replace(/\.js$/, '.ts'))
      .map(name => (name.startsWith('test/') ? name : join(dirname(from), name)))
      .filter(path => path.startsWith('test/') && !path.endsWith('.test.ts'))
      .filter(path => !hints.includes(path) && this.#isFile(path));
  }

  #isFile(path: string): boolean {
    return statSync(join(this.#root, path), { throwIfNoEntry: false })?.isFile() === true;
  }
}

export const hashText = (text: string | Uint8Array): string =>
  createHash('sha256').update(text).digest('hex').slice(0, 12);
