import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import ts from 'typescript';

/** The text of a primitive or literal type, or the index of a node in the graph. */
export type TypeReference = string | number;

export type Signature = {
  readonly parameters: readonly TypeReference[];
  readonly requiredCount: number;
  readonly returns: TypeReference;
};

export type ObjectNode = {
  readonly kind: 'object' | 'instance';
  /** An optional member ends in `?`. Pseudo-members are in brackets, such as `[extends]`. */
  readonly members: Readonly<Record<string, TypeReference>>;
  readonly calls?: readonly Signature[];
  readonly constructors?: readonly Signature[];
};

export type TypeNode =
  | ObjectNode
  | { readonly kind: 'union'; readonly of: readonly TypeReference[] }
  /** A tuple, or a type that the language or a dependency declares, with its type arguments. */
  | { readonly kind: 'external'; readonly name: string; readonly of: readonly TypeReference[] };

/** The structure of exported types, without internal type names, parameter names or paths. */
export type TypeGraph = {
  /** Keyed by `ENTRY value NAME` or `ENTRY type NAME`. */
  readonly exports: Readonly<Record<string, TypeReference>>;
  readonly nodes: readonly TypeNode[];
};

/**
 * Source code that instantiates the exported conditional types, which have no structure to compare
 * otherwise.
 */
const instantiations = `
  import type * as sdk from 'gossip-raft/client';
  export declare const QueryFields: (input: { [N in sdk.QueryName]?: sdk.QueryFields<N> }) => void;
  export declare const QueryAnswer: { [N in sdk.QueryName]: sdk.QueryAnswer<N> };
  export declare const WatchFilter: (input: { [N in sdk.WatchName]?: sdk.WatchFilter<N> }) => void;
  export declare const WatchChange: { [N in sdk.WatchName]: sdk.WatchChange<N> };`;

/** Extracts the types of every entry point in the `exports` of package.json. */
export function extractPackageTypes(): TypeGraph {
  const { name, exports } = JSON.parse(readFileSync('package.json', 'utf8'));
  const entries = Object.keys(exports)
    .filter(path => exports[path].types !== undefined)
    .map(path => `${name}${path.slice(1)}`)
    .map(entry => [entry, `export * from '${entry}';`]);
  return extractTypes({ ...Object.fromEntries(entries), instantiations }, ['node']);
}

/** Extracts the exports of modules that are given by name and source text. */
export function extractTypes(modules: Record<string, string>, types: string[] = []): TypeGraph {
  const options: ts.CompilerOptions = {
    strict: true,
    exactOptionalPropertyTypes: true,
    module: ts.ModuleKind.NodeNext,
    lib: ['lib.es2025.d.ts'],
    types,
  };
  const files = new Map(Object.keys(modules).map((name, i) => [resolve(`entry-${i}.ts`), name]));
  const host = ts.createCompilerHost(options);
  host.readFile = path => modules[files.get(path) ?? ''] ?? ts.sys.readFile(path);
  host.jsDocParsingMode = ts.JSDocParsingMode.ParseNone;
  const program = ts.createProgram([...files.keys()], options, host);
  const builder = new GraphBuilder(program.getTypeChecker());
  for (const [path, name] of files) builder.addModule(name, program.getSourceFile(path));
  return { exports: builder.exports, nodes: builder.nodes };
}

const isExternal = (symbol: ts.Symbol | undefined): boolean =>
  symbol?.declarations?.[0]?.getSourceFile().fileName.includes('/node_modules/') === true;

const isInstance = (type: ts.Type): boolean =>
  ((type.getSymbol()?.flags ?? 0) & ts.SymbolFlags.Class) !== 0;

function isPublicMember({ name, valueDeclaration: declaration }: ts.Symbol): boolean {
  // Skip private names and symbol keys, which only brand a type. Well-known symbols such as
  // `Symbol.iterator` are public.
  if (/^(#|__#|__@(?!async|iterator|dispose)|prototype$)/.test(name)) return false;
  const modifiers = declaration === undefined ? 0 : ts.getCombinedModifierFlags(declaration);
  return (modifiers & ts.ModifierFlags.Private) === 0;
}

class GraphBuilder {
  readonly exports: Record<string, TypeReference> = {};
  readonly nodes: TypeNode[] = [];
  readonly #indexes = new Map<ts.Type, number>();
  readonly #checker: ts.TypeChecker;

  constructor(checker: ts.TypeChecker) {
    this.#checker = checker;
  }

  addModule(name: string, file: ts.SourceFile | undefined): void {
    const checker = this.#checker;
    const module = file && checker.getSymbolAtLocation(file);
    if (module === undefined) throw new Error(`${name} is not a module`);
    for (const exported of checker.getExportsOfModule(module)) {
      const isAlias = exported.flags & ts.SymbolFlags.Alias;
      const symbol = isAlias ? checker.getAliasedSymbol(exported) : exported;
      const isTypeOnly = exported.declarations?.some(ts.isTypeOnlyImportOrExportDeclaration);
      if (symbol.flags & ts.SymbolFlags.Value && !isTypeOnly) {
        this.exports[`${name} value ${exported.name}`] = this.#add(checker.getTypeOfSymbol(symbol));
      }
      if (symbol.flags & ts.SymbolFlags.Type) {
        const type = checker.getDeclaredTypeOfSymbol(symbol);
        this.exports[`${name} type ${exported.name}`] = this.#add(type);
      }
    }
  }

  #add(type: ts.Type): TypeReference {
    // A literal with spaces is a message, which may be reworded.
    if (type.isStringLiteral() && type.value.includes(' ')) return 'string';
    // A program that omits a type argument gets its default.
    const fallback = type.flags & ts.TypeFlags.TypeParameter ? type.getDefault() : undefined;
    if (fallback !== undefined && fallback.flags & ts.TypeFlags.String) return 'string';
    if (type.flags & ts.TypeFlags.InstantiableNonPrimitive) return 'generic';
    if (!(type.flags & ts.TypeFlags.StructuredType)) return this.#checker.typeToString(type);
    const primitives = ts.TypeFlags.StringLike | ts.TypeFlags.NumberLike;
    const branded = type.isIntersection() && type.types.find(({ flags }) => flags & primitives);
    if (branded) return this.#add(branded);
    const cachedIndex = this.#indexes.get(type);
    if (cachedIndex !== undefined) return cachedIndex;
    const index = this.#indexes.size;
    this.#indexes.set(type, index);
    this.nodes[index] = this.#describe(type);
    return index;
  }

  #describe(type: ts.Type): TypeNode {
    if (type.isUnion()) return { kind: 'union', of: type.types.map(one => this.#add(one)) };
    const symbol = type.getSymbol();
    const isNamedExternal = isExternal(symbol) && !symbol?.name.startsWith('__');
    if (!isNamedExternal && !this.#checker.isTupleType(type)) return this.#describeObject(type);
    const reference = type as ts.TypeReference;
    const count = reference.target?.typeParameters?.length ?? 0;
    const types = count === 0 ? [] : this.#checker.getTypeArguments(reference).slice(0, count);
    const isBytes = symbol?.name === 'Buffer' || symbol?.name === 'Uint8Array';
    const of = isBytes ? [] : types.map(one => this.#add(one));
    return { kind: 'external', name: symbol?.name ?? 'tuple', of };
  }

  #describeObject(type: ts.Type): ObjectNode {
    const members = this.#describeMembers(type);
    for (const { keyType, type: value } of this.#checker.getIndexInfosOfType(type)) {
      members[`[${this.#add(keyType)}]`] = this.#add(value);
    }
    // The type argument of EventEmitter lists the events.
    const [base] = ((type as ts.TypeReference).target ?? type).getBaseTypes() ?? [];
    if (base !== undefined) members['[extends]'] = this.#add(base);
    const calls = type.getCallSignatures().map(one => this.#describeSignature(one));
    const constructors = type.getConstructSignatures().map(one => this.#describeSignature(one));
    return {
      kind: isInstance(type) ? 'instance' : 'object',
      members,
      ...(calls.length > 0 && { calls }),
      ...(constructors.length > 0 && { constructors }),
    };
  }

  #describeMembers(type: ts.Type): Record<string, TypeReference> {
    const members: Record<string, TypeReference> = {};
    for (const member of type.getProperties().filter(isPublicMember)) {
      if (isInstance(type) && isExternal(member)) continue;
      const memberType = this.#checker.getTypeOfSymbol(member);
      // `WatchOptions.directory` is the client's connection pool. No program can obtain or pass it.
      const isOpaque = member.name === 'directory' && isInstance(memberType);
      const suffix = member.flags & ts.SymbolFlags.Optional ? '?' : '';
      const name = member.name.replace(/^__(@\w+)@\d+$/, '$1');
      members[name + suffix] = isOpaque ? 'opaque' : this.#add(memberType);
    }
    return members;
  }

  #describeSignature(signature: ts.Signature): Signature {
    const required = signature.parameters.filter(
      ({ valueDeclaration: node }) =>
        node && ts.isParameter(node) && !node.questionToken && !node.dotDotDotToken,
    );
    return {
      parameters: signature.parameters.map(one => this.#add(this.#checker.getTypeOfSymbol(one))),
      requiredCount: required.length,
      returns: this.#add(signature.getReturnType()),
    };
  }
}
