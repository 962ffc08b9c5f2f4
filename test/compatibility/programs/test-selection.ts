import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { transformSync } from 'esbuild';
import ts from 'typescript';

/* Decides which test files of past releases still say something that today's tests do not. */

/** The tests of public interfaces. Those in `gateway` and `jobs` are from 0.1.0 and 0.3.0. */
const publicTestPattern =
  /^test\/((sdk|testing)\/.*|client\/arguments|docs\/bullmq-example|e2e\/test-cluster|gateway\/keys-http|jobs\/workers)\.test\.ts$/;

export const listPublicTests = (root: string): string[] =>
  readdirSync(join(root, 'test'), { recursive: true, encoding: 'utf8' })
    .map(name => `test/${name}`)
    .filter(file => publicTestPattern.test(file))
    .sort((a, b) => (a < b ? -1 : 1));

/** Returns the parts of a test file and of its helpers in `test/sdk`, or none if it is missing. */
export function readTestParts(root: string, file: string): string[] {
  if (!existsSync(join(root, file))) return [];
  const modules = new Set([file]);
  const parts: string[] = [];
  for (const module of modules) {
    const source = readFileSync(join(root, module), 'utf8');
    parts.push(...splitIntoParts(source));
    for (const { fileName } of ts.preProcessFile(source).importedFiles) {
      const path = join(dirname(module), fileName);
      if (fileName.startsWith('.') && path.startsWith('test/sdk/')) modules.add(path);
    }
  }
  return parts;
}

/**
 * Splits a module into its tests, helpers and table rows, without imports, types, comments and
 * layout. Adding a test or a row keeps every part, and any edit inside one replaces it.
 */
export function splitIntoParts(source: string): string[] {
  const { code } = transformSync(source, { loader: 'ts', minifyWhitespace: true });
  return ts.createSourceFile('', code, ts.ScriptTarget.Latest, true).statements.flatMap(split);
}

function split(node: ts.Node): string[] {
  if (ts.isImportDeclaration(node)) return [];
  if (ts.isBlock(node)) return node.statements.flatMap(split);
  if (ts.isForOfStatement(node)) return [node.expression, node.statement].flatMap(split);
  if (ts.isVariableStatement(node)) return node.declarationList.declarations.flatMap(split);
  if (ts.isVariableDeclaration(node) && node.initializer !== undefined)
    return split(node.initializer).map(part => `${node.name.getText()}=${part}`);
  if (ts.isArrayLiteralExpression(node)) return node.elements.map(toText);
  if (ts.isObjectLiteralExpression(node)) return node.properties.map(toText);
  return ts.isClassDeclaration(node) ? node.members.map(toText) : [toText(node)];
}

const toText = (node: ts.Node): string => node.getText().replaceAll(/^export |;$/g, '');

/** Adds the parts to `covered`, and returns whether any of them was new. */
export function addsCoverage(covered: Set<string>, parts: readonly string[]): boolean {
  const { size } = covered;
  for (const part of parts) covered.add(part);
  return covered.size > size;
}
