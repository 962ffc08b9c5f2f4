import type { Codec, FieldCodecs, ValuesOf } from '../../common/codec/codec.ts';
import { fields, oneOf } from '../../common/codec/codecs.ts';

type Variant<Variants> = {
  [Type in keyof Variants & string]: { readonly type: Type } & ValuesOf<Variants[Type]>;
}[keyof Variants & string];

/** Codec for a union tagged by `type`. A variant's position is its code, so only append variants. */
export const variants = <Variants extends Readonly<Record<string, FieldCodecs>>>(
  shapes: Variants,
): Codec<Variant<Variants>> =>
  oneOf<Variant<Variants>>(
    'type',
    Object.fromEntries(
      Object.entries(shapes).map(([type, shape], index) => [
        type,
        { code: index + 1, shape: fields(shape) },
      ]),
    ),
  );
