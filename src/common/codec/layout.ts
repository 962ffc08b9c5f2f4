/** The values that a codec accepts, as data, so that input can be checked before it is encoded. */
export type Layout =
  | {
      readonly type: 'integer' | 'string' | 'byteString' | 'bytes';
      /** Inclusive bounds of an integer's value, or of the size in bytes. */
      readonly min: number;
      readonly max: number;
    }
  | { readonly type: 'float' | 'boolean' }
  | { readonly type: 'enum'; readonly values: readonly string[] }
  | { readonly type: 'optional'; readonly inner: HasLayout }
  | { readonly type: 'list'; readonly element: HasLayout; readonly max: number }
  | { readonly type: 'object'; readonly fields: Readonly<Record<string, HasLayout>> }
  | {
      readonly type: 'union';
      readonly tag: string;
      readonly variants: ReadonlyMap<string, { readonly shape: HasLayout }>;
    }
  | {
      readonly type: 'refined';
      readonly inner: HasLayout;
      isValid(value: unknown): boolean;
      /** Describes an invalid value. */
      readonly violation: string;
    };

/** Codecs that only encode stored state need no layout. */
export type HasLayout = { readonly layout?: Layout };
