import type { QueryResult } from '../../machines/runtime/registry.ts';

type Image = QueryResult<'services.images'>['images'][number];

/** `id` and `digest` are null until an instance has started, and for drivers that pin nothing. */
export const toImageBody = ({ name, ids: [id], digest }: Image) => ({
  name,
  id: id ?? null,
  digest: digest ?? null,
});
export type ImageBody = ReturnType<typeof toImageBody>;
