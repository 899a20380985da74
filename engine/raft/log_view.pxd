cimport cython


cdef class LogView:
    cdef public object _durable_marks
    cdef public object _durable_offset
    cdef public object configuration
    cdef public object damaged_from
    cdef public object end_offset
    cdef public object generation
    cdef public list marks
    cdef public object start
    cdef public object start_configuration
    cdef public object start_term

    @cython.locals(at=Py_ssize_t)
    cpdef term_at(self, position)

    @cython.locals(at=Py_ssize_t)
    cpdef bint contains(self, position, term) except -1

    @cython.locals(at=Py_ssize_t)
    cpdef data_limit(self, marks)

    cpdef bint has_change(self, after, upto) except -1

    @cython.locals(at=Py_ssize_t, stop=Py_ssize_t)
    cpdef marks_from(self, position, marks_max)

    cpdef append_run(self, run)

    cpdef note_durable(self, offset, marks)
