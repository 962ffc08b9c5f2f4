import { STATUS_CODES } from 'node:http';
import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { z } from 'zod';
import { getAcceptedSchema } from '../../api/core/request-body.ts';
import { shareableRoutes, sharedCallsHeader } from '../../api/core/shared-calls.ts';
import type {
  Response,
  RouteDefinition,
  RouteGroup,
  RoutePermission,
} from '../../api/routes/definition.ts';
import * as groupsByName from '../../api/routes/groups.ts';
import { commonInputs } from '../../api/routes/inputs.ts';
import {
  readHeaders,
  referToHeaders,
  responseHeaders,
  writeHeaders,
} from '../../api/schemas/headers.ts';
import * as sharedSchemas from '../../api/schemas/index.ts';
import { version } from '../../common/platform/package.ts';
import { deadlineHeaderSchema, idempotencyHeaderSchema } from '../http/request/parameters.ts';
import { formatRoutePath, type Route } from '../http/route.ts';
import { ErrorResponses, listCommonErrors, problemSchema } from './errors.ts';
import { SchemaConverter } from './schema-converter.ts';

const groups: readonly RouteGroup[] = Object.values(groupsByName);

/** The description of each route, by method and path. */
export const operationDescriptions = new Map(
  groups.flatMap(({ tag, inputs, routes }) =>
    Object.entries(routes).map(([request, operation]) => [
      request,
      { ...operation, tag, inputs: { ...commonInputs, ...inputs, ...operation.inputs } },
    ]),
  ),
);
type Description = NonNullable<ReturnType<typeof operationDescriptions.get>>;

const introduction = [
  'The HTTP API of a Gossip-Raft gateway.',
  'Unknown, repeated or conflicting parameters and fields are rejected. Length limits of names ' +
    'count bytes of UTF-8. Responses may gain fields in later versions. Every GET route also ' +
    'serves HEAD.',
  'Extensions: `x-permission` is the grant that an operation needs on a secured cluster, ' +
    '`x-codes` lists the error codes of a response, and `x-events` gives the schema of the data ' +
    'of each server-sent event.',
].join('\n\n');

const bearerScheme = {
  type: 'http',
  scheme: 'bearer',
  description: 'Required in security mode `require`, and always for `/v1/auth`.',
};

/** Builds the OpenAPI 3.1 document. Yields between routes, so that other requests are served. */
export async function buildDocument(routes: readonly Route[]): Promise<object> {
  const schemas = new SchemaConverter();
  const errors = new ErrorResponses();
  schemas.convert(problemSchema);
  const routesByRequest = new Map(routes.map(route => [route.key, route]));
  const paths: Record<string, object> = {};
  const usedTags = new Set<string>();
  for (const [request, description] of operationDescriptions) {
    const route = routesByRequest.get(request);
    if (route === undefined) continue;
    const path = formatRoutePath(route.path);
    const operation = describeOperation(route, description, schemas, errors);
    paths[path] = { ...paths[path], [route.method]: operation };
    usedTags.add(description.tag);
    await yieldToEventLoop();
  }
  return {
    openapi: '3.1.0',
    info: {
      title: 'Gossip-Raft',
      version,
      description: introduction,
      license: { name: 'MIT', identifier: 'MIT' },
    },
    servers: [{ url: '/' }],
    tags: groups
      .filter(({ tag }) => usedTags.has(tag))
      .map(({ tag, description }) => ({ name: tag, description })),
    // The empty requirement allows clusters without security.
    security: [{ token: [] }, {}],
    paths,
    components: {
      schemas: schemas.components,
      responses: errors.components,
      headers: responseHeaders,
      securitySchemes: { token: bearerScheme },
    },
  };
}

function describeOperation(
  route: Route,
  operation: Description,
  schemas: SchemaConverter,
  errors: ErrorResponses,
): object {
  const requestBody = describeRequestBody(route, operation, schemas);
  const codes = [
    ...listCommonErrors(route, requestBody !== undefined),
    ...(operation.errors ?? []),
  ];
  const details = [operation.description, describePermission(route.permission)];
  return {
    operationId: operation.id,
    tags: [operation.tag],
    summary: operation.summary,
    description: details.filter(text => text !== undefined).join('\n\n'),
    'x-permission': route.permission,
    security: route.permission === 'public' ? [] : undefined,
    parameters: describeParameters(route, operation, schemas),
    requestBody,
    responses: { ...describeResponses(route, operation, schemas), ...errors.describe(codes) },
  };
}

function describePermission(permission: RoutePermission): string {
  if (permission === 'public') return 'Needs no token.';
  if (permission === 'authenticated') return 'Permission: any valid token.';
  if (permission === 'perOperation') return 'Permission: that of each operation in the body.';
  return `Permission: \`${permission}\`.`;
}

function describeParameters(
  route: Route,
  { inputs }: Description,
  schemas: SchemaConverter,
): object[] {
  const headers = z.object({
    ...route.headers.shape,
    ...(route.isWrite ? idempotencyHeaderSchema.shape : {}),
    ...deadlineHeaderSchema.shape,
  });
  const sources = { path: route.params, query: route.query, header: headers };
  return Object.entries(sources).flatMap(([location, source]) => {
    const { properties = {}, required = [] } = schemas.convert(source);
    return Object.entries(properties).map(([name, schema]) => ({
      name,
      in: location,
      description: inputs[name],
      required: required.includes(name),
      schema,
    }));
  });
}

function describeRequestBody(
  { body }: Route,
  { inputs, rawBody = {} }: Description,
  schemas: SchemaConverter,
): object | undefined {
  const content: Record<string, object> = {};
  const acceptedSchema = getAcceptedSchema(body);
  if (acceptedSchema !== undefined) {
    const schema = schemas.describeProperties(schemas.convert(acceptedSchema), inputs);
    content['application/json'] = { schema, example: body?.example && JSON.parse(body.example) };
  }
  for (const [type, schema] of Object.entries(rawBody)) {
    content[type] = { schema: schemas.convert(schema) };
  }
  return Object.keys(content).length === 0 ? undefined : { required: !body?.isOptional, content };
}

function describeResponses(
  route: Route,
  { responses, responseHeaders: ownHeaders = [] }: RouteDefinition,
  schemas: SchemaConverter,
): object {
  const headers = referToHeaders([
    ...(route.isWrite ? writeHeaders : []),
    ...('consistency' in route.query.shape ? readHeaders : []),
    ...(shareableRoutes.includes(route.key) ? ([sharedCallsHeader] as const) : []),
    ...ownHeaders,
  ]);
  return mapValues(responses(sharedSchemas), (schemaOrResponse, status) => {
    const response: Response =
      schemaOrResponse instanceof z.ZodType
        ? { content: { 'application/json': schemaOrResponse } }
        : schemaOrResponse;
    const { description = STATUS_CODES[status], events } = response;
    const content = mapValues(response.content ?? {}, schema => ({
      schema: schemas.convert(schema),
    }));
    if (events !== undefined) {
      const eventSchemas = mapValues(events, schema => schemas.convert(schema));
      content['text/event-stream'] = { schema: { type: 'string' }, 'x-events': eventSchemas };
    }
    return { description, headers, ...(Object.keys(content).length > 0 && { content }) };
  });
}

const mapValues = <Value>(
  record: Readonly<Record<string, Value>>,
  map: (value: Value, key: string) => object,
): Record<string, object> =>
  Object.fromEntries(Object.entries(record).map(([key, value]) => [key, map(value, key)]));
