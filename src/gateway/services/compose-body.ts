import { jsonTypePattern, requireContentType } from '../http/guards/origin-check.ts';
import { type BodyReader, largeBodyLimit } from '../http/request/bodies.ts';
import { readBody } from '../http/request/read-body.ts';

const yamlType = /^(?:application|text)\/(?:x-)?yaml$/;
const curlFlags = "-H 'content-type: application/yaml' --data-binary @app.yaml";

/** Reads a Compose file in YAML or JSON. */
export const composeBody: BodyReader<Uint8Array> = {
  schema: undefined,
  async read(ctx, bodyMaxBytes) {
    requireContentType(ctx, [jsonTypePattern, yamlType], 'YAML or JSON', curlFlags);
    const bytes = await readBody(ctx, largeBodyLimit(bodyMaxBytes));
    return { value: bytes, bytes };
  },
};
