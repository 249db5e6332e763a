import * as Type from '@sinclair/typebox';
import {
  policySettingEntries,
  policySettingNames as names,
} from '@muster/core/model/cluster-settings';
import type {
  PolicySetting,
  PolicySettingName,
  SettingValues,
} from '@muster/core/model/cluster-settings';
import { origin } from './common-responses.ts';
import {
  boundedRequestArray,
  enumOf,
  namedObject,
  nullable,
  optionalStringList,
  strictObject,
} from './schema.ts';

type ResponseFields = {
  [Name in PolicySettingName]: Required<SettingValues>[Name] extends string
    ? Type.TUnsafe<Required<SettingValues>[Name]>
    : Type.TOptional<Type.TArray<Type.TString>>;
};
type PatchFields = { [Name in PolicySettingName]: Type.TOptional<ResponseFields[Name]> };

function responseField(setting: PolicySetting): Type.TSchema {
  const { description } = setting;
  return 'values' in setting
    ? enumOf(setting.values, { description })
    : optionalStringList(description);
}

function patchField(setting: PolicySetting): Type.TSchema {
  if ('values' in setting) return Type.Optional(responseField(setting));

  const { items, itemSyntax } = setting;
  const syntax = itemSyntax && { pattern: itemSyntax.pattern, fault: () => itemSyntax.fault };
  const item = items === undefined ? Type.String(syntax) : enumOf(items);
  return Type.Optional(boundedRequestArray(item, { description: 'Replaces the list.' }));
}

const fieldsOf = (schemaOf: (setting: PolicySetting) => Type.TSchema) =>
  Object.fromEntries(policySettingEntries.map(([name, setting]) => [name, schemaOf(setting)]));

export const schedulerPolicyResponse = namedObject('Policy', {
  ...(fieldsOf(responseField) as ResponseFields),
  origin: nullable(origin, { description: 'null: these are the defaults.' }),
});

export const schedulerPolicyPatch = strictObject(fieldsOf(patchField) as PatchFields, {
  title: 'PolicyPatch',
  minProperties: 1,
  emptyFault: () => `must have ${names.slice(0, -1).join(', ')} or ${names.at(-1)}`,
});
