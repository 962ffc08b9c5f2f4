import { Application, Comment, CommentTag, Converter, ReflectionKind } from 'typedoc';
import * as markdown from 'typedoc-plugin-markdown';
import * as missingExports from 'typedoc-plugin-missing-exports';
import { entryPoints } from './entry-points.js';
import { collapseOptionTypes, expandOptions } from './sdk-options.js';

const unexportedModule = 'supporting-types';
const mainExports = [
  'createClient',
  'Queue',
  'Worker',
  'createBackendFactory',
  'defineMachine',
  'startCluster',
  'runServer',
];

/** Puts an entry point's main exports first on its page, and its errors after the other classes. */
function assignGroups({ project }) {
  for (const member of project.children.flatMap(({ children }) => children)) {
    const isError =
      member.kindOf(ReflectionKind.Class) && /(Error|Problem|Ended)$/.test(member.name);
    if (!isError && !mainExports.includes(member.name)) continue;
    const documented = member.signatures?.[0] ?? member;
    documented.comment ??= new Comment();
    documented.comment.blockTags.push(
      new CommentTag('@group', [{ kind: 'text', text: isError ? 'Errors' : 'Start here' }]),
    );
  }
}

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
    readme: 'site/sdk-index.md',
    mergeReadme: true,
    sortEntryPoints: false,
    groupOrder: [
      'Start here',
      'Constructors',
      'Properties',
      'Classes',
      'Interfaces',
      'Functions',
      'Errors',
      '*',
      'References',
      'Modules',
    ],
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
    tableColumnSettings: { hideModifiers: true, hideInherited: true, hideOverrides: true },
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
  app.converter.on(Converter.EVENT_CREATE_SIGNATURE, expandOptions);
  app.converter.on(Converter.EVENT_RESOLVE_BEGIN, assignGroups);
  app.renderer.on(markdown.MarkdownPageEvent.END, collapseOptionTypes);
  const project = await app.convert();
  if (project !== undefined) {
    pruneUnexported(app, project);
    await app.generateOutputs(project);
  }
  if (app.logger.hasErrors()) throw new Error('TypeDoc failed; see its messages above');
}
