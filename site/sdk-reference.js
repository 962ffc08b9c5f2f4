import { Application, Converter, ReflectionKind } from 'typedoc';
import * as markdown from 'typedoc-plugin-markdown';
import * as missingExports from 'typedoc-plugin-missing-exports';
import { entryPoints } from './entry-points.js';

const unexportedModule = 'unexported';

/**
 * Keeps the unexported types that a public declaration names, and those that they name in turn.
 * Following every reference would list most of the client's implementation.
 */
function pruneUnexported(app, project) {
  const { children: modules } = app.serializer.projectToObject(project, process.cwd());
  const members = modules.flatMap(({ children }) => children);
  const unexported = members.flatMap(({ name, children }) =>
    name === unexportedModule ? children : [],
  );
  const listReferenced = declarations => {
    const targets = new Set(JSON.stringify(declarations).match(/(?<="target":)\d+/g));
    return unexported.filter(({ id }) => targets.has(String(id)));
  };
  const direct = listReferenced(members.filter(({ name }) => name !== unexportedModule));
  const indirect = listReferenced(direct).filter(({ kind }) => kind !== ReflectionKind.Class);
  for (const declaration of unexported) {
    if (direct.includes(declaration) || indirect.includes(declaration)) continue;
    project.removeReflection(project.getReflectionById(declaration.id));
  }
}

/** Writes the SDK's reference as Markdown, from its types and doc comments. */
export async function generateSdkReference(folder) {
  const app = await Application.bootstrapWithPlugins({
    // Public signatures name option types that the entry points do not export.
    plugin: [markdown.load, missingExports.load],
    name: 'SDK reference',
    tsconfig: 'site/tsconfig.sdk.json',
    entryPoints: entryPoints.map(({ source }) => source),
    out: folder,
    readme: 'none',
    // The package's build has checked the types.
    skipErrorChecking: true,
    disableSources: true,
    excludeExternals: true,
    externalPattern: [
      '**/node_modules/**',
      '**/src/{consensus,host,storage,transport/generated}/**',
      '**/src/machines/runtime/built-in.ts',
    ],
    internalModule: unexportedModule,
    sort: ['source-order'],
    entryFileName: 'index',
    hidePageHeader: true,
    sanitizeComments: true,
    expandObjects: true,
    parametersFormat: 'table',
    classPropertiesFormat: 'table',
    typeAliasPropertiesFormat: 'table',
    typeDeclarationFormat: 'table',
  });
  app.converter.on(Converter.EVENT_CREATE_DECLARATION, (_, reflection) => {
    if (!reflection.kindOf(ReflectionKind.Module)) return;
    const files = [`src/${reflection.name}.ts`, `src/${reflection.name}/index.ts`];
    const entryPoint = entryPoints.find(({ source }) => files.includes(source));
    if (entryPoint !== undefined) reflection.name = entryPoint.name;
  });
  const project = await app.convert();
  if (project !== undefined) {
    pruneUnexported(app, project);
    await app.generateOutputs(project);
  }
  if (app.logger.hasErrors()) throw new Error('TypeDoc failed; see its messages above');
}
