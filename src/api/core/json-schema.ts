import { z } from 'zod';

/**
 * JSON Schema keywords that zod cannot infer, such as the range of an integer that is parsed from a
 * query string. Only the OpenAPI document reads them. A schema with an `id` becomes a component.
 */
export const jsonSchemaKeywords = z.registry<Readonly<Record<string, unknown>>>();
