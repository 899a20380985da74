# What checksum.py does, for compiled modules: `cimport engine.wire.checksum as checksum` beside their plain import.

cimport engine.wire.buffers as buffers

cdef extern from *:
    """
    #include <stdint.h>
    #include <string.h>

    /* Assembly, because intrinsics need target options that differ between compilers. */
    #if defined(__x86_64__) && defined(__GNUC__)
    #include <cpuid.h>
    static int rpk_crc_detect(void) {
        unsigned int a, b, c, d;
        return __get_cpuid(1, &a, &b, &c, &d) && (c & bit_SSE4_2);
    }
    #define RPK_CRC_WORD(crc, word) __asm__ volatile("crc32q %1, %0" : "+r"(crc) : "r"(word))
    #define RPK_CRC_BYTE(crc, byte) __asm__ volatile("crc32b %1, %k0" : "+r"(crc) : "r"(byte))
    #elif defined(__AARCH64EL__) && defined(__linux__) && defined(__GNUC__) && !defined(__clang__)
    #include <sys/auxv.h>
    static int rpk_crc_detect(void) { return (getauxval(AT_HWCAP) & HWCAP_CRC32) != 0; }
    #define RPK_CRC_WORD(crc, word) __asm__ volatile(".arch_extension crc; crc32cx %w0, %w0, %x1" : "+r"(crc) : "r"(word))
    #define RPK_CRC_BYTE(crc, byte) __asm__ volatile(".arch_extension crc; crc32cb %w0, %w0, %w1" : "+r"(crc) : "r"(byte))
    #else
    static int rpk_crc_detect(void) { return 0; }
    #define RPK_CRC_WORD(crc, word) abort()
    #define RPK_CRC_BYTE(crc, byte) abort()
    #endif

    /* Beyond 4 KiB the package is faster, because it interleaves three streams. */
    static inline int rpk_crc_is_inline(size_t count) {
        static int has_instruction = -1;
        if (has_instruction < 0) has_instruction = rpk_crc_detect();
        return has_instruction && count <= 4096;
    }

    static inline uint32_t rpk_crc(const unsigned char *p, size_t count, uint32_t seed) {
        uint64_t crc = ~seed, word;
        for (; count >= 8; count -= 8, p += 8) {
            memcpy(&word, p, 8);
            RPK_CRC_WORD(crc, word);
        }
        for (; count > 0; count--, p++) RPK_CRC_BYTE(crc, *p);
        return ~(uint32_t)crc;
    }

    /* Calls checksum.py. A .pxd file cannot import a Python module. */
    static PyObject *rpk_crc_fallback(PyObject *buf, Py_ssize_t at, Py_ssize_t end, unsigned int seed) {
        static PyObject *of_range;
        if (of_range == NULL) {
            PyObject *module = PyImport_ImportModule("engine.wire.checksum");
            if (module == NULL) return NULL;
            of_range = PyObject_GetAttrString(module, "of_range");
            Py_DECREF(module);
            if (of_range == NULL) return NULL;
        }
        return PyObject_CallFunction(of_range, "OnnI", buf, at, end, seed);
    }
    """
    bint rpk_crc_is_inline(size_t count)
    unsigned int rpk_crc(const unsigned char *p, size_t count, unsigned int seed)
    object rpk_crc_fallback(object buf, Py_ssize_t at, Py_ssize_t end, unsigned int seed)


cdef inline long long of_range(buf, Py_ssize_t at, Py_ssize_t end, unsigned int seed) except -1:
    if rpk_crc_is_inline(end - at):
        return rpk_crc(buffers.span(buf, at, end - at), end - at, seed)
    return rpk_crc_fallback(buf, at, end, seed)
