// Decodes the protobuf objects that kube-apiserver stores: "k8s\0", then a runtime.Unknown that wraps the object.
// A decoded field is { name, value } or { name, children }. Fields missing from fields.js are named by number.

import { FIELDS } from './fields.js';
import { fromOctets, isSafe, octets, quoted } from './value.js';

const MAGIC = 'k8s\0';
const MAX_DEPTH = 32;
const EMPTY = new Uint8Array();
const FIXED_WIDTHS = { 1: 8, 5: 4 };
const TYPES = new Map(Object.entries(FIELDS).flatMap(([group, kinds]) => Object.entries(kinds).map(([kind, fields]) => [`${group}.${kind}`, fields])));
TYPES.set('unknown', 'metadata:meta.v1.ObjectMeta');

// Field number → its values, each a BigInt or bytes. Throws on malformed input.
function parse(bytes) {
  if (!(bytes instanceof Uint8Array)) throw new RangeError('not a message');
  const fields = new Map();
  let offset = 0;
  const varint = () => {
    for (let value = 0n, shift = 0n; shift < 70n && offset < bytes.length; shift += 7n) {
      value |= BigInt(bytes[offset] & 127) << shift;
      if (bytes[offset++] < 128) return value;
    }
    throw new RangeError('malformed varint');
  };
  const take = (length) => {
    if (!(offset + length <= bytes.length)) throw new RangeError('malformed field');
    return bytes.subarray(offset, offset += length);
  };
  while (offset < bytes.length) {
    const tag = Number(varint()), number = Math.floor(tag / 8), wireType = tag % 8;
    if (!number) throw new RangeError('field number 0');
    if (!fields.has(number)) fields.set(number, []);
    fields.get(number).push(wireType === 0 ? BigInt.asIntN(64, varint()) : take(wireType === 2 ? Number(varint()) : FIXED_WIDTHS[wireType]));
  }
  return fields;
}

const last = (fields, number, absent = EMPTY) => fields.get(number)?.at(-1) ?? absent;

function scalar(raw) {
  if (typeof raw === 'bigint') return raw;
  const content = fromOctets(raw);
  return isSafe(content) ? content : quoted(content);
}

const unwrap = (fields) => scalar(last(fields, 1));
const time = (fields) => (fields.size ? new Date(Number(last(fields, 1, 0n) * 1_000n + last(fields, 2, 0n) / 1_000_000n)).toISOString().replace('.000', '') : '');

// Messages that Kubernetes presents as one value.
const WRAPPERS = {
  'meta.v1.Time': time, 'meta.v1.MicroTime': time, 'meta.v1.FieldsV1': unwrap, 'api.resource.Quantity': unwrap, 'pkg.runtime.RawExtension': unwrap,
  'util.intstr.IntOrString': (fields) => scalar(last(fields, last(fields, 1, 0n) ? 3 : 2)),
};

// `type` is '' for a string or number, and null for a field of unknown type.
function decodeValue(raw, type, depth) {
  if (typeof raw === 'bigint') return { value: type === 'bool' ? raw !== 0n : raw };
  // A message whose first field is a long string can look like text that starts with a line feed.
  const isText = type === '' || (type === null && raw[0] !== 10 && isSafe(fromOctets(raw)));
  if (isText || depth > MAX_DEPTH) return { value: scalar(raw) };
  try {
    return WRAPPERS[type] ? { value: WRAPPERS[type](parse(raw)) } : { children: decodeMessage(raw, type, depth + 1) };
  } catch {
    return { value: scalar(raw) };
  }
}

function decodeMessage(bytes, type, depth) {
  const declarations = TYPES.get(type)?.split(',') ?? [];
  const resolve = (name) => (/^[A-Z]/.test(name) ? type.replace(/\w+$/, name) : name);
  const fields = [...parse(bytes)].map(([number, values]) => {
    const declared = /^(\w+)(\[\]|\{\})?:?(.*)$/.exec(declarations[number - 1] ?? '');
    const [, name, shape] = declared ?? [null, `field ${number}`, values.length > 1 && '[]'];
    const decode = (raw) => decodeValue(raw, declared && resolve(declared[3]), depth);
    if (shape === '{}') return { name, children: values.map(parse).map((entry) => ({ name: String(unwrap(entry)), ...decode(last(entry, 2)) })) };
    return shape ? { name, children: values.map((raw, index) => ({ name: `[${index}]`, ...decode(raw) })) } : { name, ...decode(values.at(-1)) };
  });
  // Kubernetes encodes unset strings as empty ones.
  return fields.filter(({ value }) => value !== '');
}

// Null unless the value is a well-formed Kubernetes object.
export function kubernetesObject({ data = '' }) {
  if (!(data.base64 ? atob(data.base64.slice(0, 8)) : data).startsWith(MAGIC)) return null;
  try {
    const envelope = parse(octets(data).subarray(MAGIC.length));
    const [apiVersion, kind] = [1, 2].map((number) => String(scalar(last(parse(last(envelope, 1)), number))));
    const [version, group = 'core'] = apiVersion.split('/').reverse();
    const type = `${group.split('.')[0]}.${version}.${kind}`;
    const fields = decodeMessage(last(envelope, 2), TYPES.has(type) ? type : 'unknown', 0);
    const metadata = (wanted) => fields.find(({ name }) => name === 'metadata')?.children?.find(({ name }) => name === wanted)?.value;
    return kind ? { apiVersion, kind, name: [metadata('namespace'), metadata('name')].filter(Boolean).join('/'), fields } : null;
  } catch {
    return null;
  }
}

// One "path: value" line per field, for comparing versions. Server-side apply's bookkeeping would bury the real change.
export function fieldLines(fields, parent = '') {
  return fields.flatMap(({ name, value, children }) => {
    const path = parent && !name.startsWith('[') ? `${parent}.${name}` : parent + name;
    if (path === 'metadata.managedFields') return [];
    return children?.length ? fieldLines(children, path) : [`${path}: ${value ?? '{}'}`];
  });
}
