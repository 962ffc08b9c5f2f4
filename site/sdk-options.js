import {
  DeclarationReflection,
  ReflectionFlag,
  ReflectionKind,
  ReflectionType,
  TypeScript as ts,
} from 'typedoc';

/**
 * Replaces the type of a signature's parameter `options` with its properties, so that the method
 * lists them. TypeDoc's own `@inline` does not merge the members of an intersection.
 */
export function expandOptions(context, { parameters }, _declaration, signature) {
  const symbol = signature?.parameters.find(({ name }) => name === 'options');
  if (symbol === undefined) return;
  const { checker, converter } = context;
  const type = checker.getTypeOfSymbol(symbol).getNonNullableType();
  const variants = type.isUnion() ? type.types : [type];
  if (!variants.every(({ flags }) => flags & ts.TypeFlags.StructuredType)) return;

  // One variant excludes the options of another by declaring them as undefined.
  const isAllowed = option =>
    !(checker.getTypeOfSymbol(option).getNonNullableType().flags & ts.TypeFlags.Never);
  const options = variants.flatMap(variant => variant.getProperties()).filter(isAllowed);
  const parameter = parameters.find(({ name }) => name === 'options');
  const literal = new DeclarationReflection('__type', ReflectionKind.TypeLiteral, parameter);
  context.registerReflection(literal, undefined);
  const scope = context.withScope(parameter.parent).withScope(parameter).withScope(literal);
  for (const name of new Set(options.map(option => option.name))) {
    const declared = options.filter(option => option.name === name);
    converter.convertSymbol(scope, declared[0]);
    if (declared.length < variants.length)
      literal.getChildByName([name])?.setFlag(ReflectionFlag.Optional);
  }
  if (literal.children !== undefined) parameter.type = new ReflectionType(literal);
}

/** Shortens the type in a page's `options` rows, because the following rows repeat it. */
export function collapseOptionTypes(page) {
  page.contents = page.contents.replaceAll(
    /(?<=^\| `options\??` \| )\\\{.*?\\\}(?= \|)/gm,
    '`object`',
  );
}
