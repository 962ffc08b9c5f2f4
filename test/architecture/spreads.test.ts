import test from 'ava';
import ts from 'typescript';
import { readSources, type Source } from './sources.ts';

/** Returns the location of each `...{ a, b }`, in an object literal or among JSX attributes. */
function findLiteralSpreads({ path, text }: Source): string[] {
  const file = ts.createSourceFile(path, text, ts.ScriptTarget.Latest);
  const locations: string[] = [];
  const visit = (node: ts.Node): void => {
    const isSpread = ts.isSpreadAssignment(node) || ts.isJsxSpreadAttribute(node);
    if (isSpread && ts.isObjectLiteralExpression(node.expression)) {
      locations.push(`${path}:${file.getLineAndCharacterOfPosition(node.getStart(file)).line + 1}`);
    }
    ts.forEachChild(node, visit);
  };
  visit(file);
  return locations;
}

test('src spreads no object literal, which would hide its properties from the formatter', t => {
  t.deepEqual(readSources('src').flatMap(findLiteralSpreads), []);
});

test('the search for spread literals finds them in objects and JSX, and allows conditional ones', t => {
  const text = 'f({ ...{ a } });\nf({ ...b, ...(c && { c }) });\nf(<A {...{ a }} />);';
  t.deepEqual(findLiteralSpreads({ path: 'a.tsx', text }), ['a.tsx:1', 'a.tsx:3']);
});
