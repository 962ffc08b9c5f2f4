/** The names of the fields of a type, or of any of its members if it is a union. */
export type FieldName<Value> = Value extends object ? keyof Value & string : never;

/** `Value`, in which the optional fields `Name` may be left out, but cannot be undefined. */
export type ExactOptional<Value, Name extends keyof Value = keyof Value> = {
  [Field in keyof Value]: Field extends Name ? Exclude<Value[Field], undefined> : Value[Field];
};
