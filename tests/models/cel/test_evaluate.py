"""Expressions, and what a real kube-apiserver 1.34 makes of them."""

import pytest

from kchaos.models.cel.programs import compiled, words_of
from kchaos.models.cel.schemas import shape_of, typed
from kchaos.models.cel.values import CelError, Meter, TooCostly

TEXT, INT = {"type": "string"}, {"type": "integer"}
INTS = {"type": "array", "items": INT}
ENTRY = {"type": "object", "properties": {"k": TEXT, "v": INT}}
FIELDS = {
    "i": (INT, 7),
    "n": ({"type": "number"}, 2),
    "s": (TEXT, "Héllo wörld"),
    "nul": ({**TEXT, "nullable": True}, None),
    "l": (INTS, [3, 1, 2]),
    "e": (INTS, []),
    "ls": ({"type": "array", "items": TEXT}, ["b", "a"]),
    "ll": ({"type": "array", "items": INTS}, [[1]]),
    "set": ({**INTS, "x-kubernetes-list-type": "set"}, [1, 2]),
    "lm": (
        {"type": "array", "items": ENTRY, "x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["k"]},
        [{"k": "a", "v": 1}, {"k": "b"}],
    ),
    "m": ({"type": "object", "additionalProperties": INT}, {"a": 1}),
    "ios": ({"x-kubernetes-int-or-string": True}, "5%"),
    "t": ({**TEXT, "format": "date-time"}, "2020-03-04T05:06:07.5+01:00"),
    "d": ({**TEXT, "format": "date"}, "2020-01-02"),
    "du": ({**TEXT, "format": "duration"}, "90m"),
    "by": ({**TEXT, "format": "byte"}, "YWI="),
    "namespace": (TEXT, "n"),
    "a-b": (INT, 1),
    "x.y": (INT, 2),
    "u__v": (INT, 3),
    "many": (INTS, list(range(200))),
}
SCHEMA = {"type": "object", "properties": {"miss": TEXT, **{name: one[0] for name, one in FIELDS.items()}}}
ANSWERS = r"""
self.i/2 -> 3
-self.i/2 -> -3
-self.i%4 -> -3
self.i/0 -> error: division by zero
self.i%0 -> error: modulus by zero
self.i*9223372036854775807 -> error: integer overflow
self.n -> 2
self.n/3.0 -> 0.6666666666666666
self.n/0.0 -> +Inf
self.n*1e20 -> 2e+20
self.n*1e6 -> 2e+06
uint(self.i)-8u -> error: unsigned integer overflow
self.i>self.n -> true
size(self.s) -> 11
self.s.upperAscii() -> HéLLO WöRLD
self.s.charAt(1) -> é
self.s.charAt(50) -> error: index out of range: 50
self.s.substring(3,1) -> error: invalid substring range. start: 3, end: 1
self.s.indexOf('l',3) -> 3
self.s.lastIndexOf('l',3) -> 3
self.s.indexOf('l',30) -> -1
self.s.split('l',2) -> ["Hé", "lo wörld"]
self.s.split('',3) -> ["H", "é", "llo wörld"]
self.s.replace('l','LL',2) -> HéLLLLo wörld
self.ls.join('-') -> b-a
strings.quote(self.s) -> "Héllo wörld"
self.miss -> error: no such key: miss
self.nul -> error: no such key: nul
has(self.nul) -> false
self.?miss.orValue('d') -> d
self.?s.hasValue() -> true
self.l[5] -> error: index out of bounds: 5
self.l[?5].orValue(0) -> 0
self.m['z'] -> error: no such key: z
self.m.z -> error: no such key: z
has(self.m.z) -> false
'a' in self.m -> true
self.l.map(x,x*2) -> [6, 2, 4]
self.l.filter(x,x>1) -> [3, 2]
self.l.map(x,x>1,x+1) -> [4, 3]
self.l.exists_one(x,x>2) -> true
self.l.all(x,1/(x-3)>0) -> false
self.l.exists(x,1/(x-3)>9) -> error: division by zero
self.l.transformMap(i,v,v+i) -> {0:3, 1:2, 2:4}
self.l.transformList(i,v,i>0,v) -> [1, 2]
self.m.all(k,v,v==1) -> true
self.l.isSorted() -> false
self.l.sum() -> 6
self.e.sum() -> 0
self.l.min() -> 1
self.e.max() -> error: max called on empty list
self.l.indexOf(2) -> 2
self.ls.lastIndexOf('z') -> -1
self.set==[2,1] -> true
[2,1]==self.set -> false
self.l==[1,2,3] -> false
(self.set+[2,3]).size() -> 3
self.lm[0]==self.lm[1] -> false
self.lm+self.lm==self.lm -> true
self.lm.map(x,x.v) -> error: no such key: v
sets.contains(self.l,[1]) -> true
sets.intersects(self.l,[9]) -> false
type(self.ios)==string -> true
self.ios+1 -> error: no such overload
self.ios==5 -> false
self.ios<5 -> error: no such overload
self.t.getHours() -> 4
self.t.getHours('America/New_York') -> 23
self.t.getDayOfWeek() -> 3
self.t.getMilliseconds() -> 500
self.t-self.d -> 5371567.5s
self.d+self.du -> 2020-01-02T01:30:00Z
self.du -> 5400s
self.du.getMinutes() -> 90
self.du>duration('1h') -> true
int(self.t) -> 1583294767
timestamp(self.s) -> error: type conversion error from 'string' to 'google.protobuf.Timestamp'
duration(self.s) -> error: type conversion error from 'string' to 'google.protobuf.Duration'
int(self.s) -> error: type conversion error from 'string' to 'int'
double(self.s) -> error: type conversion error from 'string' to 'double'
bool(self.s) -> error: type conversion error from 'string' to 'bool'
int(self.n*1e30) -> error: integer overflow
self.by -> ab
size(self.by) -> 2
self.namespace -> n
self.__namespace__ -> n
self.a__dash__b+self.x__dot__y+self.u__underscores__v -> 6
self.ll[0][0] -> 1
self.s.matches('^H.l') -> true
self.s.find('[a-z]+') -> llo
self.s.findAll('l*') -> ["", "", "ll", "", "", "", "", "l", ""]
self.s.findAll('l',2) -> ["l", "l"]
'%s %s'.format([self.m,[1.5]]) -> {"a":1} [1.500000]
url('https://u@a.b:80/c d?x=1&x=2').getEscapedPath() -> /c%20d
url('https://[::1]:80/').getHostname() -> ::1
url('https://a/?x=1&x=2').getQuery() -> {"x":["1", "2"]}
isURL('a/b') -> false
quantity('500m').isInteger() -> false
quantity('1').add(quantity('500m')).sub(1).asApproximateFloat() -> 0.5
quantity('1k')==quantity('1000') -> true
sign(quantity('-1')) -> -1
quantity('1').compareTo(quantity('2')) -> -1
ip('::1').isLoopback() -> true
string(ip('2001:DB8::1')) -> 2001:db8::1
ip.isCanonical('2001:DB8::1') -> false
isIP('01.2.3.4') -> false
cidr('10.0.0.1/8').containsIP('10.2.3.4') -> true
string(cidr('10.0.0.1/8').masked()) -> 10.0.0.0/8
cidr('10.0.0.0/8').containsCIDR(cidr('::/0')) -> false
cidr('10.0.0.1/8').ip()==ip('10.0.0.1') -> true
format.named('uuid').value().validate('x').value() -> ["does not match the UUID format"]
format.dns1123LabelPrefix().validate('a-').hasValue() -> false
semver('1.2.3-a').isLessThan(semver('1.2.3')) -> true
semver('v01.2',true).minor() -> 2
isSemver('1.2') -> false
self.?s.optMap(x,x.size()).value() -> 11
self.?miss.or(self.?s).value() -> Héllo wörld
self.?miss.value() -> error: optional.none() dereference
self.l.first().value() -> 3
optional.unwrap([self.?i]) -> [7]
self.miss=='' || true -> true
self.i>1?'a':'b' -> a
type(self.l)==list -> true
-5 -> -5
18446744073709551615u -> 18446744073709551615
b'a'+self.by -> aab
self.s.trim().lowerAscii().contains('ö') -> true
self.ios.size() -> 2
self.lm.exists(x,x.?v==optional.of(1)) -> true
dyn(self.i)==7.0 -> true
""".strip().splitlines()


def value_of(source):
    program = compiled(source, (("self", shape_of(SCHEMA, words_of(source))),))
    return program.run({"self": typed({name: one[1] for name, one in FIELDS.items()}, SCHEMA)}, Meter())


@pytest.mark.parametrize(("source", "answer"), [row.split(" -> ") for row in ANSWERS])
def test_an_expression_has_the_real_value(source, answer):
    try:
        found = value_of(f"'%s'.format([{source}])")
    except CelError as error:
        found = f"error: {error}"
    assert found == answer


def test_forty_thousand_iterations_are_within_the_budget():
    assert value_of("self.many.all(x, self.many.all(y, x + y >= 0))") is True


@pytest.mark.parametrize(
    "source",
    [
        "self.many.all(x, self.many.all(y, self.many.all(z, self.many.all(w, true))))",
        "self.s" + ".replace('', self.s + self.s)" * 12,
        "[self.s]" + ".map(x, x + x + x + x + x + x + x + x)" * 12,
        "[1]" + ".map(x, dyn([x, x, x, x, x, x, x, x]))" * 12 + ".exists(x, {'a': x} == {'a': x})",
        "'%s'.format([1]" + ".map(x, dyn([x, x, x, x, x, x, x, x]))" * 12 + ") == '' || true",
    ],
    ids=["loops", "replace", "concatenation", "equality", "format"],
)
def test_work_and_memory_are_bounded(source, monkeypatch):
    monkeypatch.setattr("kchaos.models.cel.values.CALL_LIMIT", 20_000)
    with pytest.raises(TooCostly):
        value_of(source)


def test_a_pattern_does_not_backtrack():
    assert value_of(f"'{'a' * 5000}!'.matches('^(a+)+$')") is False
