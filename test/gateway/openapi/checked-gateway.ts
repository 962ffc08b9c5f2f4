import assert from 'node:assert/strict';
import type { TestCluster } from '../../fixtures/test-cluster.ts';
import type { ApiDocument } from './api-document.ts';

export type CallOptions = {
  /** The values of the path parameters, in order. */
  readonly path?: readonly (string | number)[];
  readonly query?: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** An object is sent as JSON. */
  readonly body?: object | string;
};

/** Sends requests to a real gateway and checks every response against the OpenAPI document. */
export class CheckedGateway {
  /** Each request and status that has been checked, such as `PUT /v1/kv/{key} 201`. */
  readonly checked = new Set<string>();
  readonly #cluster: TestCluster;
  readonly #api: ApiDocument;

  constructor(cluster: TestCluster, api: ApiDocument) {
    this.#cluster = cluster;
    this.#api = api;
  }

  /** Accepts any documented response. Reads an event stream until it contains `lastEvent`. */
  async send(request: string, options: CallOptions = {}, lastEvent = 'start') {
    const { path = [], query, body } = options;
    const [method = '', pattern = ''] = request.split(' ');
    const values = [...path];
    const url = pattern.replaceAll(/\{\w+\}/g, () => encodeURIComponent(values.shift() ?? ''));
    const isJson = typeof body === 'object' && !(body instanceof Uint8Array);
    const response = await this.#cluster.fetch(query === undefined ? url : `${url}?${query}`, {
      method,
      headers: {
        'x-deadline-ms': '30000',
        ...(isJson && { 'content-type': 'application/json' }),
        ...options.headers,
      },
      ...(body !== undefined && { body: isJson ? JSON.stringify(body) : body }),
    });
    const { status, headers } = response;
    const isStream = headers.get('content-type')?.startsWith('text/event-stream');
    const text = await (isStream ? readEvents(response, lastEvent) : response.text());
    this.#api.assertResponse(request, { status, headers, text });
    this.checked.add(`${request} ${status}`);
    return { status, text, isJson: headers.get('content-type')?.startsWith('application/json') };
  }

  /** Sends a request that must succeed and whose body must match the document. */
  async call<Body = unknown>(request: string, options: CallOptions = {}): Promise<Body> {
    const { status, text, isJson } = await this.send(request, options);
    assert.ok(status < 400, `${request}: ${text}`);
    if (typeof options.body === 'object' && !(options.body instanceof Uint8Array)) {
      assert.equal(this.#api.checkRequestBody(request, options.body), undefined, request);
    }
    return isJson ? JSON.parse(text) : (text as Body);
  }

  async watch(request: string, options: CallOptions, lastEvent: string): Promise<void> {
    const { text } = await this.send(request, options, lastEvent);
    assert.ok(text.includes(`event:${lastEvent}\n`), `${request}: ${text}`);
  }
}

async function readEvents({ body }: Response, lastEvent: string): Promise<string> {
  let text = '';
  for await (const chunk of body?.pipeThrough(new TextDecoderStream()) ?? []) {
    text += chunk;
    if (text.includes(`event:${lastEvent}\n`) && text.endsWith('\n\n')) break;
  }
  return text;
}
