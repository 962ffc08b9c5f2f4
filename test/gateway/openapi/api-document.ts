import assert from 'node:assert/strict';
import { Ajv2020 } from 'ajv/dist/2020.js';
import formats from 'ajv-formats';

type Content = Record<string, { schema: object; 'x-events'?: Record<string, object> }>;
type ResponseObject = {
  $ref?: string;
  headers: Record<string, object>;
  content?: Content;
  'x-codes'?: string[];
};
type Operation = {
  operationId: string;
  parameters: { name: string; in: string; description?: string; schema: object }[];
  requestBody?: { content: Content };
  responses: Record<string, ResponseObject>;
};
type Document = {
  paths: Record<string, Record<string, Operation>>;
  components: { schemas: object; responses: Record<string, ResponseObject> };
};

export type ReceivedResponse = {
  readonly status: number;
  readonly headers: Headers;
  readonly text: string;
};

/** Headers for browsers and proxies, which API clients need not know. */
const undocumentedHeaders = ['x-content-type-options', 'x-accel-buffering', 'x-frame-options'];

/** Prepares each value of the document for validation with Ajv. */
function closeSchema(key: string, value: unknown): unknown {
  if (key === '$ref') return String(value).replace('#/components/schemas/', 'schemas#/$defs/');
  const isObjectSchema = typeof value === 'object' && value !== null && 'properties' in value;
  // The published schemas are open. Closing them makes an undocumented field an error.
  return isObjectSchema ? { additionalProperties: false, ...value } : value;
}

/** Checks requests and responses against an OpenAPI document. */
export class ApiDocument {
  /** By method and path, such as `GET /v1/kv/{key}`. */
  readonly operations = new Map<string, Operation>();
  readonly #document: Document;
  readonly #ajv = new Ajv2020({ allErrors: true, allowUnionTypes: true });

  constructor(text: string) {
    this.#document = JSON.parse(text, closeSchema);
    formats.default(this.#ajv);
    this.#ajv.addSchema({ $defs: this.#document.components.schemas }, 'schemas');
    for (const [path, item] of Object.entries(this.#document.paths)) {
      for (const [method, operation] of Object.entries(item)) {
        this.operations.set(`${method.toUpperCase()} ${path}`, operation);
      }
    }
  }

  getOperation(request: string): Operation {
    return this.operations.get(request) ?? assert.fail(`${request} is not described`);
  }

  /** Returns the validation errors, if any. */
  checkRequestBody(request: string, body: unknown): string | undefined {
    return this.#check(
      this.getOperation(request).requestBody?.content['application/json']?.schema,
      body,
    );
  }

  /** Throws unless the status, headers, media type and body are as the document says. */
  assertResponse(request: string, { status, headers, text }: ReceivedResponse): void {
    const label = `${request} returned ${status} ${text.slice(0, 2000)}`;
    const listed = this.getOperation(request).responses[status];
    const response =
      this.#document.components.responses[listed?.$ref?.split('/')[3] ?? ''] ?? listed;
    assert.ok(response, `undocumented status: ${label}`);
    const known = [...Object.keys(response.headers), ...undocumentedHeaders].map(name =>
      name.toLowerCase(),
    );
    const unknown = [...headers.keys()].filter(
      name => /^(x-|etag|idem|retry|www)/.test(name) && !known.includes(name),
    );
    if (status < 400) assert.deepEqual(unknown, [], `undocumented headers ${unknown}: ${label}`);
    else
      assert.ok(
        response['x-codes']?.includes(JSON.parse(text).code),
        `undocumented code: ${label}`,
      );
    if (response.content === undefined) assert.equal(text, '', label);
    else
      this.#assertBody(
        response.content,
        headers.get('content-type')?.split(';')[0] ?? '',
        text,
        label,
      );
  }

  #assertBody(content: Content, type: string, text: string, label: string): void {
    if (content['*/*'] !== undefined) return;
    const { schema, 'x-events': events } =
      content[type] ?? assert.fail(`undocumented ${type}: ${label}`);
    const values: (readonly [schema: object | undefined, value: unknown])[] =
      events === undefined
        ? [[schema, type.endsWith('json') ? JSON.parse(text) : text]]
        : [...text.matchAll(/^event:(.*)\ndata:(.*)\n/gm)].map(([, name = '', data = '']) => [
            events[name],
            JSON.parse(data),
          ]);
    for (const [valueSchema, value] of values) {
      const errors = this.#check(valueSchema, value);
      assert.ok(errors === undefined, `${errors}: ${label}`);
    }
  }

  #check(schema: object | undefined, value: unknown): string | undefined {
    if (schema === undefined) return 'the document has no schema';
    if (this.#ajv.validate(schema, value)) return undefined;
    const errors = this.#ajv.errors ?? [];
    return errors
      .map(
        ({ instancePath, message, params }) =>
          `${instancePath} ${message} ${JSON.stringify(params)}`,
      )
      .join('; ');
  }
}
