import type { z } from 'zod';
import type { ProblemCode } from '../../api/core/problem.ts';
import type { ResponseHeader } from './headers.ts';

/** The schema of a body, by media type. */
export type Content = Readonly<Record<string, z.ZodType>>;

export type ResponseDescription = {
  readonly description?: string;
  readonly content?: Content;
  /** Makes the response a stream of server-sent events: the schema of `data`, by event name. */
  readonly events?: Readonly<Record<string, z.ZodType>>;
};

/**
 * The part of a route's description that its declaration lacks. Parameters, the JSON request body
 * and the permission are read from the route itself.
 */
export type OperationDescription = {
  /** The method name in generated clients. It is a public name and must not change. */
  readonly id: string;
  readonly summary: string;
  /** Further details, in Markdown. */
  readonly description?: string;
  /** Descriptions of parameters and body fields, by name. They override `commonInputs`. */
  readonly inputs?: Readonly<Record<string, string>>;
  /** Request bodies that no schema validates, such as raw bytes. */
  readonly rawBody?: Content;
  /** The successful responses, by status. A bare schema describes a JSON body. */
  readonly responses: Readonly<Record<number, z.ZodType | ResponseDescription>>;
  /** Headers of successful responses, besides those that every read or write has. */
  readonly headers?: readonly ResponseHeader[];
  /** Error codes besides those that every route can return. */
  readonly errors?: readonly ProblemCode[];
};

/** The operations that share a tag. */
export type OperationGroup = {
  readonly tag: string;
  readonly description: string;
  /** Descriptions of the parameters and body fields that several of the operations have. */
  readonly inputs?: Readonly<Record<string, string>>;
  /** The key is the method and path, such as `GET /v1/kv/{key}`. */
  readonly operations: Readonly<Record<string, OperationDescription>>;
};
