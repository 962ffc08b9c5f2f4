import { cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, dirname, extname, join, relative } from 'node:path';

const relativeLink = /(?<=\]\()(?!\w+:)[^)#]+/g;

const isImage = path => /\.(png|svg)$/.test(path);

/** Returns the name that a file of the repository has among the site's sources. */
function toSitePath(path) {
  if (isImage(path)) return path;
  // The folder of a page decides which sidebar and search it belongs to.
  if (path === 'CONTRIBUTING.md') return 'docs/internals/contributing.md';
  return path.endsWith('.md') ? path.replace(/README\.md$/, 'index.md') : `${path}.md`;
}

/**
 * Copies the README and every file that its links lead to, in the repository's layout. A linked
 * file that is not Markdown, such as an example program, becomes a page that shows it.
 */
export function copyManual(folder, path = 'README.md') {
  const target = join(folder, toSitePath(path));
  if (existsSync(target)) return;
  mkdirSync(dirname(target), { recursive: true });
  if (isImage(path)) return cpSync(path, target);
  const text = readFileSync(path, 'utf8');
  if (!path.endsWith('.md')) {
    const language = extname(path).slice(1).replace('mjs', 'js');
    return writeFileSync(target, `# ${basename(path)}\n\n~~~${language}\n${text.trimEnd()}\n~~~\n`);
  }
  const toSiteLink = link =>
    relative(dirname(toSitePath(path)), toSitePath(join(dirname(path), link)));
  writeFileSync(target, text.replaceAll(relativeLink, toSiteLink));
  for (const [link] of text.matchAll(relativeLink)) copyManual(folder, join(dirname(path), link));
}

/** Returns one sidebar section for each row of the table in a folder's README.md. */
export function listSections(folder) {
  const contents = readFileSync(new URL(`../${folder}/README.md`, import.meta.url), 'utf8');
  return Array.from(contents.matchAll(/^\| (.+?) \| (\[.+) \|$/gm), ([, text, links]) => ({
    text,
    items: Array.from(links.matchAll(/\[(.+?)\]\((.+?)(#.+?)?\)/g), ([, title, path, anchor]) => ({
      text: title.replace(/^(?!etcd)./, letter => letter.toUpperCase()),
      link: `/${toSitePath(join(folder, path))}${anchor ?? ''}`,
    })),
  }));
}
