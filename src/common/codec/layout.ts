/**
 * Describes the type and bounds of the values that a codec accepts, so that user input can be
 * validated before it is encoded.
 */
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
      /** The error message for a value that fails the validity check. */
      readonly violation: string;
    };

/**
 * A codec that may describe its accepted values in `layout`. The description is used to validate
 * user input, so codecs for internal state omit it.
 */
export type HasLayout = { readonly layout?: Layout };
