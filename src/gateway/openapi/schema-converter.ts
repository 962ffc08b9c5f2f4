import { z } from 'zod';
import { jsonSchemaKeywords } from '../../api/core/json-schema.ts';

export type JsonSchema = z.core.JSONSchema.BaseSchema;

const componentPath = '#/components/schemas/';

/** Converts zod schemas to JSON Schema, and collects those with a name as shared components. */
export class SchemaConverter {
  readonly components: Record<string, JsonSchema> = {};

  /**
   * Describes the input of `schema`. A `z.object` stays open, so that clients tolerate the response
   * fields of later versions.
   */
  convert(schema: z.ZodType): JsonSchema {
    // zod would inline a named schema at the root, so convert a wrapper.
    const converted = z.toJSONSchema(z.object({ root: schema }), {
      io: 'input',
      metadata: jsonSchemaKeywords,
      override: completeSchema,
    });
    const { properties, $defs } = JSON.parse(
      JSON.stringify(converted).replaceAll('"#/$defs/', `"${componentPath}`),
    );
    Object.assign(this.components, $defs);
    return properties.root;
  }

  /** Gives each property without a description, at any depth, the one listed under its name. */
  describeProperties(
    schema: JsonSchema,
    descriptions: Readonly<Record<string, string>>,
  ): JsonSchema {
    // A set visits what is added during the loop, and a recursive component only once.
    const schemas = new Set([schema]);
    for (const { properties = {}, anyOf, oneOf, items, additionalProperties, $ref } of schemas) {
      for (const [name, property] of Object.entries(properties)) {
        const description = descriptions[name];
        if (typeof property === 'object' && description !== undefined)
          property.description ??= description;
      }
      const component = $ref && this.components[$ref.slice(componentPath.length)];
      const children = [Object.values(properties), anyOf, oneOf, items, additionalProperties];
      for (const child of [...children.flat(), component])
        if (typeof child === 'object') schemas.add(child);
    }
    return schema;
  }
}

function completeSchema({
  zodSchema,
  jsonSchema,
}: {
  readonly zodSchema: z.core.$ZodTypes;
  readonly jsonSchema: JsonSchema;
}): void {
  const description = z.globalRegistry.get(zodSchema)?.description;
  if (description !== undefined) jsonSchema.description = description;
  // Every integer is a safe integer. Repeating that range would hide the real limits.
  if (jsonSchema.maximum === Number.MAX_SAFE_INTEGER) delete jsonSchema.maximum;
  if (jsonSchema.minimum === Number.MIN_SAFE_INTEGER) delete jsonSchema.minimum;
  // Without a format, generators for Java and Go choose 32 bits, too few for revisions.
  if (jsonSchema.type === 'integer') jsonSchema.format = 'int64';
  if (jsonSchema.format === 'date-time') delete jsonSchema.pattern;
  // OpenAPI 3.1 replaced this format with `contentEncoding`, which zod also sets.
  if (jsonSchema.format === 'base64') delete jsonSchema.format;
  if (jsonSchema.type !== 'integer' && jsonSchema.type !== 'boolean') return;
  // zod omits the default of a value that is parsed from a string.
  if (zodSchema instanceof z.ZodDefault) jsonSchema.default = zodSchema.def.defaultValue;
}
