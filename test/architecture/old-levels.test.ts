import test from 'ava';
import ts from 'typescript';
import { featureLevels, servedLevelMin } from '../../src/common/feature-levels.ts';
import { readSources, type Source } from './sources.ts';

/** Stored formats and their replay. All other code asks `isServed` in `host/core/upgrading.ts`. */
const exemptPaths = [
  'src/machines/',
  'src/storage/',
  'src/formats/',
  'src/backup/',
  'src/host/journal/start-levels.ts',
  'src/common/feature-levels.ts',
];

const levels: Readonly<Record<string, number>> = featureLevels;
const levelName = /(^|\.)(level|(command|feature|held|supported)_?level)$/i;
const comparisons = /^([<>]=?|[=!]==)$/;

/** Whether the node reads `featureLevels`, other than for a level above the served one. */
function usesOldFeature(node: ts.Node): boolean {
  if (!ts.isIdentifier(node) || node.text !== 'featureLevels') return false;
  const { parent } = node;
  if (ts.isImportSpecifier(parent)) return parent.propertyName !== undefined;
  return (
    !ts.isPropertyAccessExpression(parent) || (levels[parent.name.text] ?? 0) <= servedLevelMin
  );
}

/** Whether the node compares a level with a number up to the served level, or with a `since`. */
function comparesOldLevel(node: ts.Node): boolean {
  if (!ts.isBinaryExpression(node) || !comparisons.test(node.operatorToken.getText())) return false;
  const isOld = (side: ts.Node): boolean =>
    ts.isNumericLiteral(side)
      ? Number(side.text) <= servedLevelMin
      : side.getText().endsWith('.since');
  const sides = [node.left, node.right];
  return sides.some(isOld) && sides.some(side => levelName.test(side.getText()));
}

function findOldLevels({ path, text }: Source): string[] {
  const file = ts.createSourceFile(path, text, ts.ScriptTarget.Latest, true);
  const locations: string[] = [];
  const visit = (node: ts.Node): void => {
    if (usesOldFeature(node) || comparesOldLevel(node))
      locations.push(`${path}:${file.getLineAndCharacterOfPosition(node.getStart()).line + 1}`);
    ts.forEachChild(node, visit);
  };
  visit(file);
  return locations;
}

test('only stored formats and their replay know the feature levels up to the served one', t => {
  const sources = readSources('src').filter(
    ({ path, text }) => /level/i.test(text) && !exemptPaths.some(start => path.startsWith(start)),
  );
  t.deepEqual(sources.flatMap(findOldLevels), []);
});

test('the search for old levels finds names, numbers and aliases, and allows newer levels', t => {
  const old = [
    'f(featureLevels.jobs);',
    'const { jobs } = featureLevels;',
    "import { featureLevels as all } from 'a';",
    `f(state.level >= ${servedLevelMin});`,
    'f(9 > fact.commandLevel);',
    'f(level < jobs.since);',
  ];
  for (const text of old) t.deepEqual(findOldLevels({ path: 'a.ts', text }), ['a.ts:1'], text);
  const text = `import { featureLevels } from 'a'; f(level < ${servedLevelMin + 1}, count < 9);`;
  t.deepEqual(findOldLevels({ path: 'a.ts', text }), []);
});
