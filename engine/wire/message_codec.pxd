cimport cython

cimport engine.wire.buffers as buffers

cdef bytes _INITIAL_OUTPUT
cdef object _MISSING


@cython.final
cdef class _Input:
    cdef object buf
    cdef Py_ssize_t at
    cdef Py_ssize_t size
    cdef long long remaining

    @cython.locals(first="int")
    cdef long long compact_length(self) except *


cdef class _Reader:
    cdef public str name
    cdef public Py_ssize_t bytes_min

    cdef read(self, _Input source)


cdef class _IntegerReader(_Reader):
    @cython.locals(at="Py_ssize_t")
    cdef read(self, _Input source)


cdef class _NumberReader(_Reader):
    cdef object _unpack_from

    cdef read(self, _Input source)


cdef class _BoolReader(_Reader):
    cdef read(self, _Input source)


cdef class _UuidReader(_Reader):
    cdef read(self, _Input source)


cdef class _BytesReader(_Reader):
    cdef bint _flexible
    cdef bint _is_string
    cdef bint _nullable

    @cython.locals(length="long long", at="Py_ssize_t")
    cdef read(self, _Input source)


cdef class _ArrayReader(_Reader):
    cdef _Reader _element
    cdef bint _flexible
    cdef bint _nullable
    cdef int _until_switch

    @cython.locals(count="long long", _="long long", elements="list")
    cdef read(self, _Input source)


cdef class _NullableReader(_Reader):
    cdef _Reader _present

    cdef read(self, _Input source)


cdef class _StructReader(_Reader):
    cdef bint _flexible
    cdef object _message_type
    cdef list _readers
    cdef dict _tagged

    @cython.locals(reader=_Reader)
    cdef read(self, _Input source)

    @cython.locals(reader=_Reader)
    cdef _read_tagged(self, _Input source, message)


@cython.final
cdef class _Output:
    cdef bytearray buf
    cdef Py_ssize_t at
    cdef long long remaining

    @cython.locals(at="Py_ssize_t")
    cdef Py_ssize_t reserve(self, Py_ssize_t count) except -1

    @cython.locals(at="Py_ssize_t")
    cdef byte(self, unsigned char value)

    @cython.locals(at="Py_ssize_t")
    cdef int16(self, long long value)

    cdef int32(self, int value)

    cdef uvarint(self, Py_ssize_t value)

    @cython.locals(at="Py_ssize_t", count="Py_ssize_t")
    cdef raw(self, data)

    cdef bytes content(self)


cdef class _Writer:
    cdef object default
    cdef str name

    cdef write(self, _Output out, value)


cdef class _IntegerWriter(_Writer):
    cdef int _size

    cdef write(self, _Output out, value)


cdef class _NumberWriter(_Writer):
    cdef object _pack

    cdef write(self, _Output out, value)


cdef class _UuidWriter(_Writer):
    cdef write(self, _Output out, value)


cdef class _BytesWriter(_Writer):
    cdef bint _flexible
    cdef bint _nullable
    cdef bint _is_string

    cdef write(self, _Output out, value)

    cdef _write_length(self, _Output out, Py_ssize_t length)


cdef class _ArrayWriter(_Writer):
    cdef _Writer _element
    cdef bint _flexible
    cdef bint _nullable
    cdef int _until_switch

    @cython.locals(count="Py_ssize_t")
    cdef write(self, _Output out, value)


cdef class _StructFieldWriter(_Writer):
    cdef bint _nullable
    cdef _Writer _present

    cdef write(self, _Output out, value)


cdef class _StructWriter(_Writer):
    cdef bint _flexible
    cdef frozenset _known
    cdef list _names
    cdef list _positions
    cdef list _tagged
    cdef list _writers

    @cython.locals(writer=_Writer, values="dict", unwritten="Py_ssize_t")
    cdef write(self, _Output out, value)

    @cython.locals(writer=_Writer, at="Py_ssize_t")
    cdef _write_tuple(self, _Output out, tuple values)

    cdef dict _as_dict(self, body)

    @cython.locals(writer=_Writer, data=_Output)
    cdef _write_tagged(self, _Output out, dict values)


cdef class MessageCodec:
    cdef object _elements_max
    cdef object _name
    cdef _Reader _read
    cdef object _schema
    cdef object _version
    cdef _Writer _write

    @cython.locals(reader=_Reader)
    cpdef decode(self, buf, at=*)

    cpdef bytes encode_if_small(self, body, long long elements_max)

    @cython.locals(writer=_Writer, out=_Output)
    cdef _encode(self, body, long long elements_max)
