// A value or an error. There are three kinds of failure: Result (Kafka's error codes) if a peer or
// client is wrong or the cluster changes, IoResult if the disk or kernel fails, and ASSERT for bugs
// in pabal. The core uses no exceptions.
#pragma once

#include <new>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>

#include "base/assert.h"
#include "base/error_code.h"

namespace pabal {

// One of Kafka's error codes, and a message for the user or operator.
struct Error {
    ErrorCode code = ErrorCode::unknown_server_error;
    std::string message;

    bool operator==(const Error&) const = default;
};

// An error of the disk, the network or the kernel.
struct IoError {
    int errno_value = 0;  // From errno.h; 0 if there is none, as for invalid content.
    std::string message;  // The operation, its path or address, and the cause.

    bool operator==(const IoError&) const = default;
};

// A union instead of std::variant, which instantiates about a hundred functions for each T.
template <class T, class E>
class [[nodiscard]] Expected {
public:
    using Value = T;

    Expected(T value) : value_(std::move(value)), ok_(true) {}
    Expected(E error) : error_(std::move(error)), ok_(false) {}
    Expected(const Expected& other)
        requires std::is_copy_constructible_v<T>
        : ok_(other.ok_) {
        if (ok_)
            new (&value_) T(other.value_);
        else
            new (&error_) E(other.error_);
    }
    Expected(Expected&& other) noexcept : ok_(other.ok_) {
        if (ok_)
            new (&value_) T(std::move(other.value_));
        else
            new (&error_) E(std::move(other.error_));
    }
    Expected& operator=(Expected other) noexcept {
        this->~Expected();
        return *new (this) Expected(std::move(other));
    }
    ~Expected() {
        if (ok_)
            value_.~T();
        else
            error_.~E();
    }

    bool ok() const { return ok_; }
    explicit operator bool() const { return ok(); }

    T& value() & {
        ASSERT(ok(), "value of a failed result");
        return value_;
    }
    const T& value() const& {
        ASSERT(ok(), "value of a failed result");
        return value_;
    }
    T&& value() && {
        ASSERT(ok(), "value of a failed result");
        return std::move(value_);
    }
    T& operator*() & { return value(); }
    const T& operator*() const& { return value(); }
    T&& operator*() && { return std::move(*this).value(); }
    T* operator->() { return &value(); }
    const T* operator->() const { return &value(); }

    const E& error() const {
        ASSERT(!ok(), "error of a good result");
        return error_;
    }

private:
    union {
        T value_;
        E error_;
    };
    bool ok_;
};

// Success without a value.
template <class E>
class [[nodiscard]] Expected<void, E> {
public:
    using Value = void;

    Expected() = default;
    Expected(E error) : error_(std::move(error)) {}

    bool ok() const { return !error_.has_value(); }
    explicit operator bool() const { return ok(); }

    const E& error() const {
        ASSERT(!ok(), "error of a good result");
        return *error_;
    }

private:
    std::optional<E> error_;
};

template <class T>
using Result = Expected<T, Error>;
using Status = Expected<void, Error>;

template <class T>
using IoResult = Expected<T, IoError>;
using IoStatus = Expected<void, IoError>;

}  // namespace pabal

// Returns from the enclosing function with the error of `expression`, if it has one.
#define PABAL_TRY(expression)                                                                  \
    do {                                                                                       \
        if (auto pabal_status = (expression); !pabal_status.ok()) return pabal_status.error(); \
    } while (false)

#define PABAL_CONCAT_(a, b) a##b
#define PABAL_CONCAT(a, b) PABAL_CONCAT_(a, b)
#define PABAL_TRY_ASSIGN_(result, declaration, expression) \
    auto result = (expression);                            \
    if (!result.ok()) return result.error();               \
    declaration = std::move(result).value()

// Declares a variable with the value of `expression`, or returns from the enclosing function with
// its error.
#define PABAL_TRY_ASSIGN(declaration, expression) \
    PABAL_TRY_ASSIGN_(PABAL_CONCAT(pabal_result_, __LINE__), declaration, expression)
