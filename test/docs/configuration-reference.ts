import { readFileSync } from 'node:fs';
import ts from 'typescript';
import { code, renderTable } from './markdown.ts';

const schemaPath = 'src/config/cluster-configuration.ts';
const sectionPaths = ['security', 'stateful-set', 'workloads'].map(
  name => `src/config/${name}-settings.ts`,
);

type Schemas = ReadonlyMap<string, readonly ts.PropertyAssignment[]>;

/** Returns the fields of the `z.strictObject` call at the start of a method chain, if any. */
function findFields(node: ts.Node | undefined): ts.PropertyAssignment[] {
  if (!node || !ts.isCallExpression(node) || !ts.isPropertyAccessExpression(node.expression))
    return [];
  if (node.expression.name.text !== 'strictObject') return findFields(node.expression.expression);
  const [object] = node.arguments;
  return object && ts.isObjectLiteralExpression(object)
    ? object.properties.filter(ts.isPropertyAssignment)
    : [];
}

function listRows(schemas: Schemas, schemaName: string, prefix = ''): string[][] {
  return (schemas.get(schemaName) ?? []).flatMap(field => {
    const path = prefix + field.name.getText();
    const nested = listRows(
      schemas,
      field.initializer.getFirstToken()?.getText() ?? '',
      `${path}.`,
    );
    const comment = ts.getTextOfJSDocComment(ts.getJSDocCommentsAndTags(field)[0]?.comment);
    if (comment !== undefined) return [[code(path), comment], ...nested];
    if (nested.length === 0) throw new Error(`${path} has no doc comment in ${schemaPath}`);
    return nested;
  });
}

/** Renders every configuration field with its doc comment from the schema. */
export function renderConfiguration(): string[] {
  const source = ts.createSourceFile(
    schemaPath,
    [schemaPath, ...sectionPaths].map(path => readFileSync(path, 'utf8')).join(''),
    ts.ScriptTarget.Latest,
    true,
  );
  const schemas: Schemas = new Map(
    source.statements
      .filter(ts.isVariableStatement)
      .flatMap(statement => [...statement.declarationList.declarations])
      .map(({ name, initializer }) => [name.getText(), findFields(initializer)]),
  );
  const root = [...schemas].find(([, fields]) =>
    fields.some(({ name }) => name.getText() === 'nodes'),
  );
  if (root === undefined) throw new Error(`${schemaPath} has no schema with a "nodes" field`);
  return [renderTable(['Field', 'Description'], listRows(schemas, root[0]))];
}
