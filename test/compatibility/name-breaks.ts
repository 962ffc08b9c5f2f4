import { findTypeBreaks } from './compare-types.ts';
import { findEncodingBreaks, isStoredEncoding } from './encodings.ts';
import type { ReleaseFiles } from './release-files.ts';
import { findSurfaceBreaks } from './surface.ts';
import type { TypeGraph } from './type-graph.ts';

export type CurrentNames = { readonly types: TypeGraph; readonly surface: readonly string[] };

/** The lines of `surface.txt` that describe the log's format, which no removal can excuse. */
const storedLinePattern = /^\w+: (machine|operation|condition) /;

/**
 * Lists what this build removes or changes of a release's types, routes, commands, settings,
 * messages and queries, except for the given names.
 */
export function findNameBreaks(
  release: ReleaseFiles,
  current: CurrentNames,
  removed: readonly string[],
): string[] {
  const wireSamples = release.readLines('encodings.tsv').filter(line => !isStoredEncoding(line));
  const lineBreaks = [
    ...findSurfaceBreaks(release.readLines('surface.txt'), current.surface),
    ...findEncodingBreaks(wireSamples),
  ];
  return [
    ...findTypeBreaks(omitNames(release.readTypes(), removed), current.types),
    ...lineBreaks.filter(
      line => storedLinePattern.test(line) || !removed.some(name => containsName(line, name)),
    ),
  ];
}

/** Whether a line of `findTypeBreaks` is about a path in `entryPoint` that ends with the name. */
export function isBreakOf(line: string, entryPoint: string, name: string): boolean {
  const [module, , path = ''] = line.replaceAll(/\(\d*\)|<\d+>|: .*/g, '').split(' ');
  return module === entryPoint && `.${path}`.endsWith(`.${name}`);
}

/** Whether the text has the name, other than as part of a longer word. */
export const containsName = (text: string, name: string): boolean =>
  new RegExp(`(?<!\\w)${name.replaceAll(/\W/g, '\\$&')}(?!\\w)`).test(text);

function omitNames({ exports, nodes }: TypeGraph, names: readonly string[]): TypeGraph {
  const exported = Object.entries(exports).map(([key, type]) => ({
    key,
    type,
    name: key.replace(/.* /, ''),
  }));
  const kept = exported.filter(({ name }) => !names.includes(name));
  return {
    exports: Object.fromEntries(kept.map(({ key, type }) => [key, type])),
    nodes: nodes.map((node, index) => {
      if (node.kind === 'union')
        return { ...node, of: node.of.filter(type => !names.some(name => type === `"${name}"`)) };
      if (!('members' in node)) return node;
      const owners = exported.filter(({ type }) => type === index).map(({ name }) => `${name}.`);
      const members = Object.entries(node.members).filter(
        ([key]) => !['', ...owners].some(owner => names.includes(owner + key.replace(/\?$/, ''))),
      );
      return { ...node, members: Object.fromEntries(members) };
    }),
  };
}
