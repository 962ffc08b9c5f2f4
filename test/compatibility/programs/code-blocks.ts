import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { cacheRelease, extractRelease } from '../../fixtures/release-build.ts';
import { previousRelease } from '../release-table.ts';

export type CodeBlock = {
  readonly page: string;
  readonly language: string;
  /** The file name that follows the language, or else the block's number among the page's programs. */
  readonly name: string;
  readonly text: string;
};

/** Lists the code blocks in the README and the manual of the previous release. */
export function listCodeBlocks(): CodeBlock[] {
  const root = cacheRelease(previousRelease, 'manual', directory =>
    extractRelease(previousRelease, ['README.md', 'docs'], directory),
  );
  const names = readdirSync(join(root, 'docs'), { recursive: true, encoding: 'utf8' });
  const manual = names.filter(name => name.endsWith('.md')).map(name => `docs/${name}`);
  return ['README.md', ...manual.sort((a, b) => a.localeCompare(b))].flatMap(page => {
    let programCount = 0;
    const matches = [
      ...readFileSync(join(root, page), 'utf8').matchAll(/^```(\w+) ?(\S*)\n(.*?)^```/gms),
    ];
    return matches.map(([, language = '', fileName, text = '']) => {
      if (language === 'js' && !fileName) programCount += 1;
      return { page, language, name: fileName || String(programCount), text };
    });
  });
}
